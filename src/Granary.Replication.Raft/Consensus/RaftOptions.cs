using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Consensus;

/// <summary>The settings of one member.</summary>
/// <param name="MemberId">This member's ID, which is not 0.</param>
/// <param name="Times">The election timeout and the heartbeat interval.</param>
public sealed record RaftOptions(ulong MemberId, ClusterTimes Times)
{
    /// <summary>The size limit of the entries in one request. A single larger entry is sent alone.</summary>
    public long MaxBatchBytes { get; init; } = 4 << 20;

    /// <summary>Whether this member waits longer than the others before it campaigns.</summary>
    public bool HasLowElectionPriority { get; init; }

    /// <summary>Returns the election timeout of a member that has responded. Its promise lasts only that long, which limits the leader lease.</summary>
    public Func<ulong, TimeSpan> ElectionTimeoutOf { get; init; } = _ => Times.ElectionTimeout;

    /// <summary>The election timeout of this member's previous process, whose promise may still be in force.</summary>
    public TimeSpan PreviousElectionTimeout { get; init; }

    /// <summary>The clock of the leader lease and the timeouts. It must keep running while the machine is suspended.</summary>
    public TimeProvider Clock { get; init; } = BootClock.Instance;
}
