namespace Granary.Mvcc.Policies;

/// <summary>The retention of auto-compaction. At most one of the two settings is used.</summary>
public sealed record AutoCompactionOptions
{
    /// <summary>How long history is retained; zero to retain all of it.</summary>
    public TimeSpan RetentionPeriod { get; init; }

    /// <summary>The number of revisions to retain; 0 to retain all.</summary>
    public long RetentionRevisions { get; init; }
}
