using System.Net.Sockets;
using System.Security.Authentication;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Recognizes and converts the errors of calls. <see cref="FailureRule"/> decides what follows from them.</summary>
internal static class Failures
{
    private const long ProtocolError = 1;

    public const string NoLeader = "etcdserver: no leader";
    public const string LeaderChanged = "etcdserver: leader changed";

    /// <summary>Whether the request needs the leader and this server is not the leader. The request had no effect.</summary>
    public static bool IsNotLeader(RpcException exception) =>
        exception is { StatusCode: StatusCode.FailedPrecondition, Status.Detail: "etcdserver: not leader" };

    /// <summary>Whether the server is a learner, and does not serve the request. The request had no effect.</summary>
    public static bool IsFromLearner(RpcException exception) => exception.Status.Detail == "etcdserver: rpc not supported for learner";

    /// <summary>Whether the request certainly was not sent, because no connection was established.</summary>
    public static bool IsCertainlyNotSent(RpcException exception) => exception.Status.DebugException switch
    {
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError } => true,

        // .NET asks a new socket for its peer's address, which fails after a reset. Errors of reads and writes come wrapped instead.
        SocketException { SocketErrorCode: SocketError.ConnectionRefused or SocketError.NotConnected } => true,
        var other => IsConnectTimeout(other) || HandshakeFailure(other) is not null || EndedUnused(other),
    };

    /// <summary>Whether the server has accepted the connection, and then TLS or HTTP/2 could not start on it.</summary>
    public static bool IsRejectedHandshake(Exception? exception) => exception is not null
        && (exception is AuthenticationException or Http2HandshakeException { InnerException: not TimeoutException }
            || IsNotHttp2(exception) || EndedUnused(exception) || IsRejectedHandshake(exception.InnerException));

    /// <summary>Whether connecting timed out. No other failure has this form, because calls themselves end by their deadlines.</summary>
    public static bool IsConnectTimeout(Exception? exception) =>
        (exception is OperationCanceledException { InnerException: var inner } && (inner is TimeoutException || IsConnectTimeout(inner)))
        || HandshakeFailure(exception) is { InnerException: TimeoutException };

    /// <summary>Describes a transport failure with its causes, because .NET's outer messages only refer to the inner ones.</summary>
    public static string Describe(Exception failure)
    {
        var text = "";
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            var message = cause.Message.Replace(", see inner exception", "", StringComparison.Ordinal);
            if (!text.Contains(message, StringComparison.Ordinal))
            {
                text = $"{text} {message}".TrimStart();
            }
        }

        return HandshakeFailure(failure) is null && !IsNotHttp2(failure.GetBaseException()) && !EndedUnused(failure)
            ? text
            : $"{text} If that persists, check the endpoint's scheme, and whether the server accepts the client's certificate. " +
                "A cluster with a secret needs it here too: Secret in the connection string, or Granary:Secret in an Orleans application.";
    }

    /// <summary>Throws if the caller has canceled. The inner exception says why the call had not succeeded by then.</summary>
    public static void ThrowIfCanceled(GranaryException? lastFailure, CancellationToken cancellationToken)
    {
        if (lastFailure is not null && cancellationToken.IsCancellationRequested)
        {
            throw new OperationCanceledException($"The call was canceled after: {lastFailure.Message}", lastFailure, cancellationToken);
        }

        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Converts an error into the exception that the caller sees.</summary>
    /// <param name="exception">The error of the last attempt.</param>
    /// <param name="mayHaveHappened">Whether the request was a write that any attempt may have applied.</param>
    public static GranaryException Exception(RpcException exception, bool mayHaveHappened) => exception.Status.Detail == CompactedException.Text
        ? new CompactedException(compactRevision: 0, exception)
        : new GranaryException(exception.Status.Detail, exception.StatusCode, mayHaveHappened, exception);

    /// <summary>Converts the server's reason for canceling a watch into the exception that the caller sees.</summary>
    public static GranaryException OfWatch(string reason) => new(
        reason,
        ErrorTexts.ReasonOf(reason) == FailureReason.PermissionDenied ? StatusCode.PermissionDenied
            : Tokens.IsTokenError(reason) ? StatusCode.Unauthenticated : StatusCode.OutOfRange,
        mayHaveHappened: false);

    /// <summary>Whether the transport failed. A stream may throw the cause itself instead of a status.</summary>
    /// <remarks>A transport failure maps to various status codes, but its status carries the cause, which a status from the server does not.</remarks>
    public static bool IsTransportFailure(Exception? exception) => exception switch
    {
        RpcException call => IsTransportFailure(call.Status.DebugException),
        HttpRequestException or IOException or SocketException => true,
        _ => IsConnectTimeout(exception),
    };

    // A TLS port responds to plaintext in HTTP/1.
    private static bool IsNotHttp2(Exception exception) => exception is HttpProtocolException { ErrorCode: ProtocolError };

    // The connection ended before .NET could assign a request to it. Only the library's text identifies this case.
    private static bool EndedUnused(Exception? exception) => exception is HttpRequestException { InnerException: null, Message: var text }
        && text.EndsWith("did not complete the HTTP/2 handshake.", StringComparison.Ordinal);

    private static Http2HandshakeException? HandshakeFailure(Exception? exception) =>
        exception is null ? null : exception as Http2HandshakeException ?? HandshakeFailure(exception.InnerException);
}
