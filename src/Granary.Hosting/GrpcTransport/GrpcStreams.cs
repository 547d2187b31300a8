using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Gateway;
using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Presents the gRPC library's streams of one call to the pipeline, and translates the library's exceptions.</summary>
/// <param name="requests">The requests; null if the method takes only one.</param>
/// <param name="responses">The responses.</param>
/// <param name="call">The call.</param>
internal sealed class GrpcStreams(IAsyncStreamReader<IMessage>? requests, IServerStreamWriter<IMessage> responses, ServerCallContext call)
    : IRequestStream<IMessage>, IResponseStream<IMessage>
{
    // The library copies a whole message into the stream's buffer, so it gets none that is larger. A snapshot's usual message fits.
    private const int MaxCopiedBytes = 80 << 10;

    private static readonly WriteOptions Flushed = new();
    private static readonly WriteOptions Unflushed = new(WriteFlags.BufferHint);

    // Responses wait here for the next flush, because Kestrel spins while it holds unflushed bytes (see PacedWriter.SendBeforeWaits).
    private List<IMessage>? _held;

    public IMessage Current => requests!.Current;

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        try
        {
            return await requests!.MoveNext(cancellationToken);
        }
        catch (RpcException exception)
        {
            throw CallErrors.Of(exception.StatusCode, exception.Status.Detail);
        }
        catch (Exception exception) when (exception is InvalidDataException or InvalidProtocolBufferException)
        {
            throw CallErrors.Of(StatusCode.Internal, "grpc: failed to unmarshal the received message");
        }
        catch (Exception exception) when (IsDisconnection(exception))
        {
            throw new CallerDisconnectedException(exception);
        }
    }

    public async Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
    {
        try
        {
            cancellationToken.ThrowIfCancellationRequested();
            var streamed = response as StreamedWatchResponse;
            var size = streamed is null ? response.CalculateSize() : await streamed.Measure();
            var isPaced = streamed is not null || size > MaxCopiedBytes;
            if (!flush && !isPaced)
            {
                (_held ??= []).Add(response);
                return;
            }

            await WriteHeld();
            if (isPaced)
            {
                await (streamed is null ? WritePaced(response, cancellationToken) : WriteStreamed(streamed, size, cancellationToken));
                return;
            }

            responses.WriteOptions = Flushed;
            var write = responses.WriteAsync(response, CancellationToken.None);
            if (!write.IsCompletedSuccessfully)
            {
                await ResponseSender.WaitForClient(call.GetHttpContext(), write, cancellationToken);
            }
        }
        catch (Exception exception) when (IsDisconnection(exception))
        {
            throw new CallerDisconnectedException(exception);
        }
    }

    // The library completes these writes without waiting.
    private async ValueTask WriteHeld()
    {
        if (_held is not { } held)
        {
            return;
        }

        _held = null;
        responses.WriteOptions = Unflushed;
        foreach (var response in held)
        {
            await responses.WriteAsync(response, CancellationToken.None);
        }
    }

    private Task WritePaced(IMessage response, CancellationToken cancellationToken) =>
        ResponseSender.Write(call.GetHttpContext(), target => PacedMessages.Write(target, response), cancellationToken);

    private Task WriteStreamed(StreamedWatchResponse response, int size, CancellationToken cancellationToken) =>
        ResponseSender.Write(call.GetHttpContext(), target => PacedMessages.Write(target, response, size), cancellationToken);

    // The library throws different exceptions depending on when it notices.
    private bool IsDisconnection(Exception exception) => exception is IOException
        || (exception is InvalidOperationException && (call.CancellationToken.IsCancellationRequested || call.Deadline <= DateTime.UtcNow));
}
