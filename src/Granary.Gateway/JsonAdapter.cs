using System.Net.WebSockets;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Pipeline;
using Granary.Gateway.Json;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>The JSON adapter of the request pipeline: it decodes the requests of one call, and encodes its responses or its failure.</summary>
internal sealed class JsonAdapter(JsonExchange exchange, RpcMethod method, RequestPipeline pipeline, int maxMessageBytes)
    : IResponseStream<IMessage>
{
    private readonly JsonRequests _requests = new(exchange.Requests, method.Descriptor.InputType, maxMessageBytes);

    public async Task Run()
    {
        try
        {
            await Serve();
        }
        catch (EtcdException exception)
        {
            // The call has not started. Its error is part of a stream only if the requests are a stream.
            await exchange.Responder.WriteError(exception.Error.Code, exception.Error.Text, method.Descriptor.IsClientStreaming);
        }
        catch (Exception exception) when (exchange.Aborted.IsCancellationRequested && exception is OperationCanceledException or IOException)
        {
            // The client has disconnected.
        }
        catch (CallerDisconnectedException) when (_requests.TransportFailure is { } failure)
        {
            // Kestrel responds to a body that is malformed or too slow.
            failure.Throw();
        }
    }

    public async Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
    {
        try
        {
            await exchange.Responder.WriteResult(response, cancellationToken);
        }
        catch (Exception exception) when (exception is IOException or WebSocketException)
        {
            throw new CallerDisconnectedException(exception);
        }
    }

    private async Task Serve()
    {
        if (!method.Descriptor.IsClientStreaming)
        {
            await _requests.MoveNext(exchange.Aborted);
        }

        using var call = new JsonCall(method.Path, exchange.Http, exchange.Token, Timeout(), exchange.Aborted);
        var (response, failure) = method.Unary is not null ? await pipeline.Unary(method, _requests.Current, call)
            : new(null, await (method.Duplex is null ? pipeline.ServerStream(method, _requests.Current, this, call) : pipeline.Duplex(method, _requests, this, call)));

        _requests.TransportFailure?.Throw();
        if (failure is not null)
        {
            await exchange.Responder.WriteError(failure.Error.Code, failure.Error.Text, method.Descriptor.IsServerStreaming);
        }
        else if (response is not null)
        {
            await exchange.Responder.Write(JsonMessageWriter.Write(response));
        }
    }

    private TimeSpan Timeout() => exchange.Http.Request.Headers.GrpcTimeout is { Count: > 0 } header
        ? GrpcTimeout.TryParse(header, out var timeout) ? timeout : throw CallErrors.Of(StatusCode.InvalidArgument, $"invalid grpc-timeout: {header}")
        : TimeSpan.Zero;
}
