namespace Granary.Streams.Reading;

/// <summary>The bounds of a <see cref="CatchUpPass"/>.</summary>
/// <param name="Cursors">The cursors that share the pass.</param>
/// <param name="Changes">The changes that are scanned, of any key.</param>
/// <param name="Bytes">The memory of the events that are read for one cursor.</param>
/// <param name="Revisions">The revisions that have events for one cursor. The default is etcd's limit for a watch response.</param>
internal sealed record PassLimits(int Cursors, int Changes, int Bytes = 1 << 20, int Revisions = 1000)
{
    /// <summary>The memory of the events that are read for all cursors together.</summary>
    public int BytesOfAll { get; init; } = Bytes;

    /// <summary>The memory of one revision's events beyond which the pass leaves them to <see cref="DeferredEvents"/>.</summary>
    public long RevisionBytes { get; init; } = long.MaxValue;
}
