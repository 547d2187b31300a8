namespace Granary.Mvcc.Policies;

/// <summary>When the leader splits and merges ranges by itself.</summary>
public sealed record BalancingOptions
{
    public bool IsEnabled { get; init; } = true;

    /// <summary>A range is split when its current keys and values exceed this size. Two are merged only below half of it.</summary>
    public long SplitBytes { get; init; } = 512 << 20;

    /// <summary>How long two ranges must have been cold before they are merged.</summary>
    public TimeSpan MergeDelay { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>For tests: if it is not zero, a random split or merge is made at this interval, in place of the useful ones.</summary>
    public TimeSpan ChurnInterval { get; init; }

    /// <summary>The number of CPUs that busy ranges compete for.</summary>
    public int Cpus { get; init; } = Environment.ProcessorCount;
}
