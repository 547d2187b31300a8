using System.Net.Sockets;
using System.Security.Authentication;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Settings;
using Grpc.Core;

namespace Granary.Server.Commands;

/// <summary>Explains why a call to a server failed, and what to do about it.</summary>
internal static class ConnectionFailure
{
    private const string Unresponsive =
        "the server closed the connection without a response: if it uses TLS, write https://HOST:PORT; "
        + "if it requires a client certificate, pass one with --cert and --key; if it has a cluster secret, pass --secret-file";

    /// <summary>Whether a later attempt may succeed. After a rejected token, that attempt logs in again.</summary>
    public static bool IsTransient(GranaryException exception) =>
        exception.IsTransient
        || exception.StatusCode is StatusCode.Cancelled or StatusCode.Internal
        || exception.Reason is FailureReason.InvalidToken or FailureReason.OutdatedToken;

    public static string Of(GranaryException exception)
    {
        if (exception.Reason == FailureReason.AuthenticationRequired)
        {
            return $"the server has authentication enabled ({exception.Message}): log in with --user NAME, which asks for the password, "
                + "or with --user NAME:PASSWORD. The target of an import takes --to-user";
        }

        if (exception.Reason == FailureReason.InvalidToken)
        {
            return $"the server rejected the token ({exception.Message}). A token file needs a server with --oidc-issuer, "
                + "where granary whoami shows the reason";
        }

        var cause = exception.InnerException is RpcException call ? call.Status.DebugException : exception.InnerException;
        if (Failures.IsConnectTimeout(cause) || cause is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError, InnerException: null })
        {
            return "the server cannot be reached: the connection attempt timed out";
        }

        for (var reason = cause; reason is not null; reason = reason.InnerException)
        {
            switch (reason)
            {
                case SettingsException refused:
                    return refused.Message;

                // A server that closes with bytes unread resets the connection. An IOException means that the call had already started.
                case SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.Shutdown or SocketError.NotConnected }
                    when cause is not IOException:
                    return Unresponsive;
                case SocketException unreachable:
                    return $"the server cannot be reached: {unreachable.Message}";

                // .NET wraps what the validation of a certificate throws.
                case AuthenticationException noTls when noTls.GetBaseException() is not SettingsException:
                    var message = noTls.GetBaseException().Message;
                    return $"the TLS handshake failed: {message} If the server does not use TLS, write http://HOST:PORT";
            }
        }

        // The call did not start, although the network works.
        return cause is HttpRequestException ? Unresponsive : $"the server returned {exception.StatusCode}: {exception.Message}";
    }
}
