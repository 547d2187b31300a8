using Grpc.Core;

namespace Granary.Client;

/// <summary>The server has refused a call, or has not answered it.</summary>
public class GranaryException : Exception
{
    /// <summary>Creates the exception.</summary>
    /// <param name="message">What the server said; <c>etcdserver: …</c> where it has a word of its own for it.</param>
    /// <param name="statusCode">The kind.</param>
    /// <param name="mayHaveHappened">Whether the call was a write that may have been done, or may be done yet.</param>
    /// <param name="innerException">What was seen of it.</param>
    public GranaryException(string message, StatusCode statusCode, bool mayHaveHappened, Exception? innerException = null)
        : base(message, innerException)
    {
        SetNumber(nameof(StatusCode), (long)statusCode);
        SetNumber(nameof(MayHaveHappened), mayHaveHappened ? 1 : 0);
    }

    /// <summary>The kind, by gRPC's codes.</summary>
    public StatusCode StatusCode => (StatusCode)GetNumber(nameof(StatusCode));

    /// <summary>Whether the call was a write of which nobody knows: it is done, will be done within the server's request timeout, or is not.</summary>
    public bool MayHaveHappened => GetNumber(nameof(MayHaveHappened)) != 0;

    /// <summary>Whether the same may be answered a while later, or by another server.</summary>
    internal bool IsPassing => StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded;

    // The properties are kept in Data, because Orleans' exception codec transmits Data but no fields.
    private protected void SetNumber(string property, long value) => Data[$"Granary.{property}"] = value;

    private protected long GetNumber(string property) => Data[$"Granary.{property}"] as long? ?? 0;
}
