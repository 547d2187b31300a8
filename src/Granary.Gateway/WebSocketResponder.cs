using System.Net.WebSockets;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers each response of a call as one WebSocket message.</summary>
/// <param name="socket">The socket.</param>
/// <param name="closed">Canceled when the client disconnects.</param>
internal sealed class WebSocketResponder(WebSocket socket, CancellationToken closed) : IJsonResponder
{
    public Task Write(ReadOnlyMemory<byte> json) => socket.SendAsync(json, WebSocketMessageType.Text, endOfMessage: true, closed).AsTask();

    // Canceling the send itself would abort the socket, and the client would not receive the reason.
    public Task WriteResult(ReadOnlyMemory<byte> json, CancellationToken cancellationToken) =>
        Write((byte[])[.. "{\"result\":"u8, .. json.Span, (byte)'}']).WaitAsync(cancellationToken);

    public Task WriteError(StatusCode code, string text, bool isInStream) => Write(isInStream ? GatewayErrors.LastLine(code, text) : GatewayErrors.Body(code, text));
}
