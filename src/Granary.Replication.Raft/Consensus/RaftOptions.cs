using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Consensus;

/// <summary>The settings of one member. All members of a cluster must have the same election timeout, because the leader lease depends on it.</summary>
/// <param name="MemberId">This member's ID, which is not 0.</param>
/// <param name="Times">The election timeout and the heartbeat interval.</param>
public sealed record RaftOptions(ulong MemberId, ClusterTimes Times)
{
    /// <summary>The size limit of the entries in one request. A single larger entry is sent alone.</summary>
    public long MaxBatchBytes { get; init; } = 4 << 20;

    /// <summary>The clock of the leader lease, which must keep running while the machine is suspended.</summary>
    public TimeProvider Clock { get; init; } = BootClock.Instance;
}
