using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>A commit, a part of one, or a gap that a compaction has left. Subscribers of the same keys share an item.</summary>
/// <param name="Revision">The commit's revision, or the first of the gap.</param>
/// <param name="Next">The position after the item.</param>
/// <param name="Commit">The commit, or null for a gap.</param>
[GenerateSerializer, Immutable, Alias("Granary.StreamItem")]
internal sealed record StreamItem([property: Id(0)] long Revision, [property: Id(1)] ItemPosition Next, [property: Id(2)] Commit? Commit)
{
    /// <summary>Roughly the memory that the events take.</summary>
    [Id(3)]
    public int SizeBytes { get; init; } = EventSize.OfEnvelope;

    /// <summary>When the delivering silo read the commit, in UTC ticks; 0 unless the commit is traced.</summary>
    [Id(4)]
    public long BufferedAt { get; init; }

    /// <summary>Whether this is a gap that a restore or a replacement of the store has left.</summary>
    [Id(5)]
    public bool IsReset { get; init; }

    /// <summary>Returns the gap between a subscriber's position before a reset of the store, and a revision after it.</summary>
    public static StreamItem OfReset(long from, long next) => new(from, new ItemPosition(next), Commit: null) { IsReset = true };

    public static StreamItem Of(long revision, List<Event> events, string? traceParent)
    {
        var commit = new Commit(revision, events.ToArray(), traceParent);
        var bytes = events.Sum(static change => (long)EventSize.WithEnvelope(change));
        return new StreamItem(revision, new ItemPosition(revision + 1), commit)
        {
            SizeBytes = (int)Math.Min(bytes, int.MaxValue),
            BufferedAt = traceParent is null ? 0 : DateTime.UtcNow.Ticks,
        };
    }

    /// <summary>Returns the error that stands for a gap.</summary>
    public RevisionCompactedException ToError() => IsReset
        ? RevisionCompactedException.OfReset(Revision, Next.Revision)
        : new RevisionCompactedException(Revision, Next.Revision);
}
