using System.Net.WebSockets;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers each response of a call as one WebSocket message.</summary>
/// <param name="socket">The socket.</param>
/// <param name="closed">Canceled when the client closes or disconnects. No further message is started.</param>
/// <param name="aborted">Cancels a message in progress, which aborts the socket.</param>
internal sealed class WebSocketResponder(WebSocket socket, CancellationToken closed, CancellationToken aborted) : IJsonResponder
{
    public Task Write(ReadOnlyMemory<byte> json) =>
        closed.IsCancellationRequested ? Task.FromCanceled(closed) : socket.SendAsync(json, WebSocketMessageType.Text, endOfMessage: true, aborted).AsTask();

    // Canceling the send itself would abort the socket, and the client would not receive the reason.
    public Task WriteResult(ReadOnlyMemory<byte> json, CancellationToken cancellationToken) =>
        Write((byte[])[.. "{\"result\":"u8, .. json.Span, (byte)'}']).WaitAsync(cancellationToken);

    public Task WriteError(StatusCode code, string text, bool isInStream) => Write(isInStream ? GatewayErrors.LastLine(code, text) : GatewayErrors.Body(code, text));
}
