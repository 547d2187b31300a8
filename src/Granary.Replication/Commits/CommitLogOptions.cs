using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Views;

namespace Granary.Replication.Commits;

/// <summary>Options of a commit log, such as how it bootstraps a cluster and how much must be replayed after a crash.</summary>
public sealed record CommitLogOptions
{
    /// <summary>The range map of a new cluster. An existing cluster keeps its own.</summary>
    public RangeMap InitialRanges { get; init; } = RangeMap.SplitAt([]);

    /// <summary>The ID of a new cluster; 0 for a random one. An existing cluster keeps its own.</summary>
    public ulong InitialClusterId { get; init; }

    /// <summary>Returns the cluster version, which limits the kinds of records.</summary>
    public Func<int> ClusterVersion { get; init; } = static () => Engines.ClusterVersion.Supported;

    /// <summary>The new term, its leader ID and the leader's member ID, if they are assigned externally; null to use the term after the replica's.</summary>
    public (long Term, ulong LeaderId, ulong MemberId)? Leadership { get; init; }

    /// <summary>The number of log bytes after which the replica is flushed and the log up to that point is recycled.</summary>
    public long MaxReplayBytes { get; init; } = 32 << 20;

    /// <summary>
    /// Whether closing the log flushes the replica, so that there is nothing to replay. False if the replica continues as a follower of another leader.
    /// </summary>
    public bool FlushesAtClose { get; init; } = true;

    /// <summary>Returns which writes the disk has space for; null if there is no disk that can fill up.</summary>
    public Func<DiskCapacity>? Capacity { get; init; }

    /// <summary>
    /// Returns what is left of the disk's reserve. If it is set, deletions and <see cref="Mvcc.Evaluation.RestartWrites"/> may use it.
    /// </summary>
    public Func<long>? ReserveBytes { get; init; }

    /// <summary>A group that takes longer to become durable and be applied is counted and logged.</summary>
    public TimeSpan SlowThreshold { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The server's log metrics, which continue across terms.</summary>
    public CommitLogMetrics Metrics { get; init; } = new(NullMeterFactory.Instance);

    /// <summary>The clock for checks of a full disk, and for the rate of warnings.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Records the start and the end of each write to the replica.</summary>
    internal ApplyProgress Applies { get; init; } = new();

    /// <summary>The number of fences that are kept individually. Older ones become watermarks.</summary>
    internal int MaxFences { get; init; } = FencedWrites.Capacity;
}
