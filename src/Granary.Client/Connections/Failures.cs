using System.Net.Sockets;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Classifies the errors of calls.</summary>
internal static class Failures
{
    /// <summary>Whether the server is unavailable, so that another endpoint or a later retry may succeed.</summary>
    public static bool IsOfServer(RpcException exception) => exception.StatusCode == StatusCode.Unavailable || IsOfTransport(exception);

    /// <summary>Whether the request needs the leader and this server is not the leader. The request had no effect.</summary>
    public static bool IsForLeader(RpcException exception) =>
        exception is { StatusCode: StatusCode.FailedPrecondition, Status.Detail: "etcdserver: not leader" };

    /// <summary>Whether the request certainly was not sent, because no connection was established.</summary>
    public static bool IsSurelyNotSent(RpcException exception) => exception.Status.DebugException switch
    {
        HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError } => true,
        SocketException { SocketErrorCode: SocketError.ConnectionRefused } => true,
        var other => IsConnectTimeout(other),
    };

    /// <summary>Whether connecting timed out. No other failure has this form, because calls themselves end by their deadlines.</summary>
    public static bool IsConnectTimeout(Exception? exception) =>
        exception is OperationCanceledException { InnerException: var inner } && (inner is TimeoutException || IsConnectTimeout(inner));

    /// <summary>Whether a request that was sent may have been applied despite the error.</summary>
    public static bool LeavesOpen(RpcException exception) =>
        IsOfServer(exception) || exception.StatusCode is StatusCode.DeadlineExceeded or StatusCode.Cancelled or StatusCode.Unknown or StatusCode.Internal;

    /// <summary>Converts an error into the exception that the caller sees.</summary>
    /// <param name="exception">The error of the last attempt.</param>
    /// <param name="mayHaveHappened">Whether the request was a write that any attempt may have applied.</param>
    public static GranaryException Exception(RpcException exception, bool mayHaveHappened) => exception.Status.Detail == CompactedException.Text
        ? new CompactedException(compactRevision: 0, exception)
        : new GranaryException(exception.Status.Detail, exception.StatusCode, mayHaveHappened, exception);

    /// <summary>Converts the server's reason for canceling a watch into the exception that the caller sees.</summary>
    public static GranaryException OfWatch(string reason) => new(
        reason,
        reason.Contains(Tokens.PermissionDenied, StringComparison.Ordinal) ? StatusCode.PermissionDenied
            : Tokens.IsAboutToken(reason) ? StatusCode.Unauthenticated : StatusCode.OutOfRange,
        mayHaveHappened: false);

    /// <summary>Whether the transport failed. That maps to various statuses, but carries an exception, which a status from the server does not.</summary>
    public static bool IsOfTransport(RpcException exception) =>
        exception.Status.DebugException is HttpRequestException or IOException or SocketException || IsConnectTimeout(exception.Status.DebugException);
}
