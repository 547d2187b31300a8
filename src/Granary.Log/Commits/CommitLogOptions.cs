using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;

namespace Granary.Log.Commits;

/// <summary>How a commit log founds a cluster and how much a crash may have to replay.</summary>
public sealed record CommitLogOptions
{
    /// <summary>The range map of a cluster that is founded now. One that exists keeps its own.</summary>
    public RangeMap InitialRanges { get; init; } = RangeMap.SplitAt([]);

    /// <summary>The term that begins now, its leader's id and the member that it is, if others decide them; null for the term behind the replica's.</summary>
    public (long Term, ulong LeaderId, ulong MemberId)? Leadership { get; init; }

    /// <summary>After so many bytes of log the replica is flushed, and the log before it is recycled.</summary>
    public long MaxReplayBytes { get; init; } = 32 << 20;

    /// <summary>Whether the replica is flushed when the log is closed, so that there is nothing to replay. Not where it goes on, behind another leader.</summary>
    public bool FlushesAtClose { get; init; } = true;

    /// <summary>Tells what the disk has room for; null where there is none to fill.</summary>
    public Func<DiskRoom>? Room { get; init; }

    /// <summary>A group that takes longer to become durable and be applied is counted and logged.</summary>
    public TimeSpan SlowThreshold { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The server's log metrics, which continue across terms.</summary>
    public CommitLogMetrics Metrics { get; init; } = new(NullMeterFactory.Instance);
}
