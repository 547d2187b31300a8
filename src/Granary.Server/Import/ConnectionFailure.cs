using System.Net.Sockets;
using System.Security.Authentication;
using Granary.Hosting.Configuration;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>Explains why a call to a server failed, and what to do about it.</summary>
internal static class ConnectionFailure
{
    private const string Unresponsive =
        "the server closed the connection without a response: if it uses TLS, write https://HOST:PORT; if it requires a client certificate, pass one with --cert and --key";

    public static string Of(RpcException exception)
    {
        for (var reason = exception.Status.DebugException; reason is not null; reason = reason.InnerException)
        {
            switch (reason)
            {
                case SettingsException refused:
                    return refused.Message;

                // A server that closes with bytes unread resets the connection. An IOException is of a call that had begun.
                case SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.Shutdown or SocketError.NotConnected }
                    when exception.Status.DebugException is not IOException:
                    return Unresponsive;
                case SocketException unreachable:
                    return $"the server cannot be reached: {unreachable.Message}";
                case AuthenticationException noTls:
                    return $"the TLS handshake failed: {noTls.Message} If the server does not use TLS, write http://HOST:PORT";
            }
        }

        // The call did not start, although the network works.
        return exception.Status.DebugException is HttpRequestException ? Unresponsive : $"the server returned {exception.StatusCode}: {exception.Status.Detail}";
    }
}
