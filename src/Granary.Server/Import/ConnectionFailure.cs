using System.Net.Sockets;
using System.Security.Authentication;
using Granary.Server.Configuration;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>Says why a call to a server came to nothing, and what to do about it.</summary>
internal static class ConnectionFailure
{
    private const string Unanswered =
        "the server ended the connection without an answer: if it speaks TLS, name it https://HOST:PORT; if it asks for a certificate, give one with --cert and --key";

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
                    return Unanswered;
                case SocketException unreachable:
                    return $"the server cannot be reached: {unreachable.Message}";
                case AuthenticationException noTls:
                    return $"the server takes no TLS connection: {noTls.Message} If it speaks none, name it http://HOST:PORT";
            }
        }

        // The call did not begin, and the network is well.
        return exception.Status.DebugException is HttpRequestException ? Unanswered : $"the server answered {exception.StatusCode}: {exception.Status.Detail}";
    }
}
