using System.Buffers;
using System.Net.WebSockets;
using Google.Protobuf;
using Granary.Grains.Responses;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers each response of a call as one WebSocket message.</summary>
/// <param name="http">The request that opened the socket.</param>
/// <param name="socket">The socket.</param>
/// <param name="closed">Canceled when the client closes or disconnects. No further message is started.</param>
/// <param name="aborted">Cancels a message in progress, which aborts the socket.</param>
internal sealed class WebSocketResponder(HttpContext http, WebSocket socket, CancellationToken closed, CancellationToken aborted)
    : IJsonResponder
{
    /// <summary>The last message in several frames, which may outlast its canceled call. Nothing else can be sent before it ends.</summary>
    public Task Sending { get; private set; } = Task.CompletedTask;

    public async Task Write(ReadOnlyMemory<byte> json)
    {
        closed.ThrowIfCancellationRequested();
        await Sending.WaitAsync(closed);
        await (json.Length > ResponseSender.BufferBytes
            ? WriteInFrames(target => target.Copy(json), CancellationToken.None)
            : socket.SendAsync(json, WebSocketMessageType.Text, endOfMessage: true, aborted).AsTask());
    }

    // Canceling the send itself would abort the socket, and the client would not receive the reason.
    public Task WriteResult(IMessage response, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (JsonResult.IsSmall(response))
        {
            return Write(JsonResult.Of(response)).WaitAsync(cancellationToken);
        }

        closed.ThrowIfCancellationRequested();
        Sending = WriteInFrames(target => JsonResult.Write(target, response), cancellationToken);
        return Sending.WaitAsync(cancellationToken);
    }

    public Task WriteError(StatusCode code, string text, bool isInStream) => Write(isInStream ? GatewayErrors.LastLine(code, text) : GatewayErrors.Body(code, text));

    // A canceled message is either completed in time or aborts the socket.
    private async Task WriteInFrames(Func<PacedWriter, ValueTask> encode, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        using var canceling = cancellationToken.Register(() => timeout.CancelAfter(WebSocketCall.ClosingTime));
        var frame = new ArrayBufferWriter<byte>();
        try
        {
            await encode(new PacedWriter(frame, PacedWriter.ChunkBytes, () => Send(isLast: false)));
            await Send(isLast: true);
        }
        catch
        {
            socket.Abort();
            throw;
        }

        async ValueTask Send(bool isLast)
        {
            await socket.SendAsync(frame.WrittenMemory, WebSocketMessageType.Text, isLast, timeout.Token);
            frame.ResetWrittenCount();
            http.Features.Get<Stall>()?.RecordProgress();
        }
    }
}
