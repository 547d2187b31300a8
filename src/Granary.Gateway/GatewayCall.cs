using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Granary.Api.Services;
using Granary.Gateway.Json;
using Granary.Hosting.Configuration;
using Granary.Hosting.GrpcTransport;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>
/// One JSON call over HTTP. It makes the corresponding gRPC call within the process and returns the response, line by line for a stream. The
/// deadlines, limits and errors of gRPC calls therefore apply.
/// </summary>
/// <param name="outer">The HTTP request.</param>
/// <param name="method">What is called.</param>
/// <param name="grpc">Serves gRPC requests.</param>
/// <param name="options">The size limits.</param>
internal sealed class GatewayCall(HttpContext outer, GatewayMethod method, RequestDelegate grpc, ServerOptions options)
{
    // The chunk size for writes: Kestrel copies each write, and retains the memory for it.
    private const int SentBytes = 64 << 10;

    // Base64 adds a third; field names and white space add an arbitrary amount.
    private static int MaxJsonBytes(ServerOptions options) => 2 * RequestSize.MaxMessageBytes(options);

    private readonly JsonObjectReader _objects = new(outer.Request.BodyReader, MaxJsonBytes(options));

    public async Task Run()
    {
        try
        {
            if (method.GivesStream)
            {
                await RunStream();
            }
            else
            {
                await RunUnary();
            }
        }
        catch (MalformedJsonException exception)
        {
            await Refuse(StatusCode.InvalidArgument, exception.Message);
        }
        catch (MessageTooLargeException exception)
        {
            await Refuse(
                StatusCode.ResourceExhausted,
                $"grpc: received message larger than max ({exception.SizeBytes} vs. {RequestSize.MaxMessageBytes(options)})");
        }
        catch (Exception exception) when (outer.RequestAborted.IsCancellationRequested && exception is OperationCanceledException or IOException)
        {
            // The client has disconnected.
        }
    }

    private async Task RunUnary()
    {
        var request = await ReadOne();

        // The whole response is already in memory, so the pipe needs no backpressure.
        var answer = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        var response = new InnerResponse(answer.Writer, outer.Response);
        var (context, inner) = InnerRequest.Create(outer, method.GrpcPath, PipeReader.Create(request), response);
        using (inner)
        {
            await grpc(context);
        }

        await answer.Writer.CompleteAsync();
        var (code, text) = response.Status;
        if (code != StatusCode.OK)
        {
            await GatewayErrors.Write(outer.Response, code, text);
            return;
        }

        var read = await answer.Reader.ReadAsync(outer.RequestAborted);
        var buffer = read.Buffer;
        var json = JsonMessageWriter.Write(GrpcFrames.Read(ref buffer, method.Output.Parser)!);
        answer.Reader.AdvanceTo(buffer.Start);
        PrepareResponse();
        outer.Response.ContentLength = json.Length;
        for (var at = 0; at < json.Length; at += SentBytes)
        {
            var sending = outer.Response.Body.WriteAsync(json.Slice(at, Math.Min(SentBytes, json.Length - at)), outer.RequestAborted).AsTask();
            await LargeResponses.GetsOn(sending, outer);
            await sending;
        }
    }

    private async Task RunStream()
    {
        var asked = new Pipe();
        var sending = Task.CompletedTask;
        PipeReader body;
        if (method.TakesStream)
        {
            body = asked.Reader;
        }
        else
        {
            body = PipeReader.Create(await ReadOne());
        }

        var responses = new Pipe();
        var response = new InnerResponse(responses.Writer, outer.Response);
        var (context, inner) = InnerRequest.Create(outer, method.GrpcPath, body, response);
        using (inner)
        {
            if (method.TakesStream)
            {
                sending = Send(asked.Writer, inner);
            }

            var serving = Serve(context, responses.Writer);
            try
            {
                await Forward(responses.Reader);
            }
            finally
            {
                inner.Abort();
                await responses.Reader.CompleteAsync();
                await Task.WhenAll(serving, sending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        if (sending.IsFaulted)
        {
            await sending;
        }

        var (code, text) = response.Status;
        if (code != StatusCode.OK)
        {
            await GatewayErrors.WriteLast(outer.Response, code, text);
        }
    }

    private async Task Serve(HttpContext context, PipeWriter responses)
    {
        try
        {
            await grpc(context);
        }
        finally
        {
            await responses.CompleteAsync();
        }
    }

    /// <summary>Forwards each response to the client as soon as it is available.</summary>
    private async Task Forward(PipeReader responses)
    {
        while (true)
        {
            var read = await responses.ReadAsync(outer.RequestAborted);
            var buffer = read.Buffer;
            while (GrpcFrames.Read(ref buffer, method.Output.Parser) is { } message)
            {
                if (!outer.Response.HasStarted)
                {
                    PrepareResponse();
                }

                // One chunk per message: some clients treat a chunk as a line.
                Write(outer.Response.BodyWriter, message);
                await outer.Response.BodyWriter.FlushAsync(outer.RequestAborted);
            }

            responses.AdvanceTo(buffer.Start, buffer.End);

            if (read.IsCompleted)
            {
                return;
            }
        }
    }

    private static void Write(PipeWriter target, IMessage message)
    {
        target.Write("{\"result\":"u8);
        target.Write(JsonMessageWriter.Write(message, isInStream: true).Span);
        target.Write("}\n"u8);
    }

    /// <summary>Sends the requests as they arrive. The end of the body ends the requests, not the call.</summary>
    private async Task Send(PipeWriter requests, InnerRequest inner)
    {
        try
        {
            while (await _objects.Next(inner.RequestAborted) is { } json)
            {
                GrpcFrames.Write(requests, Read(json));
                await requests.FlushAsync(inner.RequestAborted);
            }
        }
        catch
        {
            inner.Abort();
            throw;
        }
        finally
        {
            await requests.CompleteAsync();
        }
    }

    private async Task<ReadOnlySequence<byte>> ReadOne()
    {
        var json = await _objects.Next(outer.RequestAborted);
        var framed = new ArrayBufferWriter<byte>();
        GrpcFrames.Write(framed, json is null ? method.Input.Parser.ParseFrom([]) : Read(json));
        return new ReadOnlySequence<byte>(framed.WrittenMemory);
    }

    private IMessage Read(byte[] json)
    {
        var message = JsonMessageReader.Read(json, method.Input);
        var size = message.CalculateSize();
        return size <= RequestSize.MaxMessageBytes(options) ? message : throw new MessageTooLargeException(size);
    }

    private void PrepareResponse()
    {
        outer.Response.ContentType = GatewayErrors.JsonType;
        outer.Response.Headers["Grpc-Metadata-Content-Type"] = CallStatus.ContentType;
    }

    // An unreadable request is rejected before the response stream starts, unless the requests are a stream themselves.
    private Task Refuse(StatusCode code, string text) => method.TakesStream
        ? GatewayErrors.WriteLast(outer.Response, code, text)
        : GatewayErrors.Write(outer.Response, code, text);
}
