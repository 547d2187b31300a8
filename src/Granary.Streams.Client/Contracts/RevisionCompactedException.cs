using Orleans.Streams;

namespace Granary.Streams;

/// <summary>
/// Passed to a subscriber's <c>OnErrorAsync</c> when revisions that it has not received were compacted. When that method returns, the
/// subscription continues at <see cref="CompactedRevision"/>.
/// </summary>
/// <remarks>
/// The handler may instead resume with a token, or unsubscribe. The exception means that events may be lost, so it can also occur if the
/// compacted revisions had none for the stream. No other error reaches <c>OnErrorAsync</c>. A grain that subscribes to one key then
/// receives that key's current state as a commit. A grain that subscribes to a prefix does not pass the gap without an error handler.
/// </remarks>
[GenerateSerializer, Alias("Granary.RevisionCompactedException")]
public sealed class RevisionCompactedException : DataNotAvailableException
{
    /// <summary>Creates the exception for the gap between two revisions.</summary>
    public RevisionCompactedException(long requestedRevision, long compactedRevision)
        : base($"The subscription needs revision {requestedRevision}, but the store is compacted to revision {compactedRevision}. "
            + "Events in between may be lost: read the keys again.") =>
        (RequestedRevision, CompactedRevision) = (requestedRevision, compactedRevision);

    private RevisionCompactedException(string message, long requestedRevision, long compactedRevision)
        : base(message)
    {
        RequestedRevision = requestedRevision;
        CompactedRevision = compactedRevision;
    }

    /// <summary>The first revision whose events the subscriber may have missed.</summary>
    [Id(0)]
    public long RequestedRevision { get; }

    /// <summary>The oldest revision that is still available.</summary>
    [Id(1)]
    public long CompactedRevision { get; }

    /// <summary>
    /// Whether the store was restored or replaced instead. Discard the revisions that you have kept, because it may use them again.
    /// </summary>
    [Id(2)]
    public bool IsAfterReset { get; init; }

    internal static RevisionCompactedException OfReset(long requestedRevision, long nextRevision)
    {
        var message = $"The store was restored or replaced, and the subscription continues at revision {nextRevision}. "
            + "Read the keys again.";
        return new RevisionCompactedException(message, requestedRevision, nextRevision) { IsAfterReset = true };
    }
}
