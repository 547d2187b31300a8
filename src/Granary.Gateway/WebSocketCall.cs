using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;

namespace Granary.Gateway;

/// <summary>
/// The WebSocket of one call, for pages that cannot send a stream otherwise. Each client message is a JSON request, and each response is a message to the
/// client. Pages cannot set the Authorization header, so a token may be passed as a subprotocol, after <c>Bearer</c>.
/// </summary>
internal static class WebSocketCall
{
    private const string Bearer = "Bearer";

    /// <summary>How long the client has to complete the close handshake. Disconnecting sooner would discard data in transit.</summary>
    public static readonly TimeSpan ClosingTime = TimeSpan.FromSeconds(5);

    /// <summary>Accepts the upgrade, serves the call over the socket, and closes it.</summary>
    public static async Task Run(HttpContext http, Func<JsonExchange, Task> serve)
    {
        var token = http.WebSockets.WebSocketRequestedProtocols is [Bearer, var given, ..] ? given : null;
        using var socket = await http.WebSockets.AcceptWebSocketAsync(token is null ? null : Bearer);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);

        // Canceling a send resets the connection, so a message in progress gets time to finish before the client's close is acknowledged.
        using var aborted = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        using var closing = ended.Token.Register(() => aborted.CancelAfter(ClosingTime));
        var requests = new Pipe();
        var receiving = Receive(socket, requests.Writer, ended);
        var responder = new WebSocketResponder(http, socket, ended.Token, aborted.Token);
        try
        {
            await serve(new JsonExchange(http, requests.Reader, responder, token, ended.Token));

            // Discard any further requests.
            await requests.Reader.CompleteAsync();
            await responder.Sending;
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, aborted.Token);
            ended.CancelAfter(ClosingTime);
            await receiving;
        }
        catch (Exception exception) when (exception is WebSocketException or OperationCanceledException)
        {
            // The client has disconnected.
        }
        finally
        {
            await ended.CancelAsync();
            await receiving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await requests.Reader.CompleteAsync();
            await responder.Sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await AcknowledgeClose(socket).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Forwards the client's messages. The call ends when the client disconnects.</summary>
    private static async Task Receive(WebSocket socket, PipeWriter requests, CancellationTokenSource ended)
    {
        try
        {
            while (await socket.ReceiveAsync(requests.GetMemory(), ended.Token) is { MessageType: not WebSocketMessageType.Close } received)
            {
                requests.Advance(received.Count);
                if (received.EndOfMessage)
                {
                    requests.Write("\n"u8);
                }

                await requests.FlushAsync(ended.Token);
            }
        }
        finally
        {
            await ended.CancelAsync();
            await requests.CompleteAsync();
        }
    }

    private static async Task AcknowledgeClose(WebSocket socket)
    {
        if (socket.State == WebSocketState.CloseReceived)
        {
            using var deadline = new CancellationTokenSource(ClosingTime);
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, deadline.Token);
        }
    }
}
