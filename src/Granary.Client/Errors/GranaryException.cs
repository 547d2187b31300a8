using Grpc.Core;

namespace Granary.Client;

/// <summary>The server rejected a request or did not respond to it.</summary>
public class GranaryException : Exception
{
    /// <summary>Creates the exception.</summary>
    /// <param name="message">The error message. etcd's own errors start with <c>etcdserver:</c>.</param>
    /// <param name="statusCode">The gRPC status code.</param>
    /// <param name="mayHaveHappened">Whether the request was a write whose outcome is unknown.</param>
    /// <param name="innerException">The cause.</param>
    public GranaryException(string message, StatusCode statusCode, bool mayHaveHappened, Exception? innerException = null)
        : base(message, innerException)
    {
        SetNumber(nameof(StatusCode), (long)statusCode);
        SetNumber(nameof(MayHaveHappened), mayHaveHappened ? 1 : 0);
    }

    /// <summary>The gRPC status code.</summary>
    public StatusCode StatusCode => (StatusCode)GetNumber(nameof(StatusCode));

    /// <summary>Why the server has rejected the request. Compare this instead of the message.</summary>
    public FailureReason Reason => ErrorTexts.ReasonOf(Message);

    /// <summary>
    /// Whether the request was a write whose outcome is unknown: it may have been applied, may still be applied within the server's request
    /// timeout, or may never be.
    /// </summary>
    public bool MayHaveHappened => GetNumber(nameof(MayHaveHappened)) != 0;

    /// <summary>Whether the error is transient: a retry may succeed later or on another server.</summary>
    internal bool IsTransient =>
        StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded || Reason == FailureReason.TooManyRequests;

    // The properties are kept in Data, because Orleans' exception codec transmits Data but no fields.
    private protected void SetNumber(string property, long value) => Data[$"Granary.{property}"] = value;

    private protected long GetNumber(string property) => Data[$"Granary.{property}"] as long? ?? 0;
}
