namespace Granary.Streams.Reading;

/// <summary>The revisions between a cursor's acknowledged items and its next one. They contain no event of its stream.</summary>
/// <param name="IdleFrom">The revision after the last commit that was acknowledged completely, or the cursor's start.</param>
/// <param name="Pending">The first revision that may have an unacknowledged event.</param>
internal readonly record struct CursorProgress(long IdleFrom, long Pending)
{
    /// <summary>Moves a start revision past the revisions that are known to have no event, which may have been compacted.</summary>
    public long SkipIdle(long start) => start >= IdleFrom ? Math.Max(start, Pending) : start;
}
