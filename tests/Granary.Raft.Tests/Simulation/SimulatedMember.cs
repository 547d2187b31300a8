using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests.Simulation;

/// <summary>What outlives a member's processes: its disk, and the durable state of its state machine.</summary>
internal sealed class SimulatedMember(ulong id, SimulatedDisk disk)
{
    public ulong Id => id;

    public SimulatedDisk Disk => disk;

    public RaftIndex CheckpointIndex { get; set; }

    /// <summary>Null while the member is down.</summary>
    public MemberProcess? Process { get; set; }
}
