namespace Granary.Nemesis.Tests.Faults;

/// <summary>The faults that can be injected into a cluster.</summary>
internal enum Fault
{
    /// <summary>SIGKILL for the leader.</summary>
    LeaderKilled,

    /// <summary>SIGKILL for a follower.</summary>
    FollowerKilled,

    /// <summary>SIGTERM for the leader.</summary>
    LeaderStopped,

    /// <summary>SIGTERM for a follower.</summary>
    FollowerStopped,

    /// <summary>SIGKILL for a follower, which restarts only after the log has been truncated.</summary>
    FollowerNeedsSnapshot,

    /// <summary>SIGSTOP for the leader, then SIGCONT after a delay.</summary>
    LeaderPaused,

    /// <summary>SIGSTOP for a follower, then SIGCONT after a delay.</summary>
    FollowerPaused,

    /// <summary>The leader's database connections are closed, and new ones are refused for a while.</summary>
    LeaderCutOff,

    /// <summary>Traffic between the leader and the database is silently dropped for a while.</summary>
    LeaderUnheard,

    /// <summary>The database receives the leader's requests, but the connection is closed at the response.</summary>
    AnswersCut,

    /// <summary>Traffic between the leader and the database is slowed down for a while.</summary>
    LeaderTrickling,

    /// <summary>The database sees the leader's connections as closed, but the leader does not.</summary>
    LeaderHalfClosed,

    /// <summary>The other members cannot connect to the leader for a while. Its outgoing connections still work.</summary>
    LeaderUnreachable,

    /// <summary>Traffic from the other members to the leader is silently dropped for a while.</summary>
    LeaderDeaf,

    /// <summary>The other members cannot connect to a follower for a while.</summary>
    FollowerUnreachable,

    /// <summary>Traffic between the other members and the leader is slowed down for a while.</summary>
    LeaderSlow,

    /// <summary>A follower is removed from the cluster, and rejoins from scratch.</summary>
    FollowerRemoved,

    /// <summary>The leader's silo is declared dead while it is still running.</summary>
    LeaderTakenForDead,

    /// <summary>SIGKILL for a follower, whose data directory is then deleted.</summary>
    FollowerWiped,

    /// <summary>The leader's disk is full, or has only a part of the reserve, for a while.</summary>
    LeaderDiskFull,

    /// <summary>A follower's disk is full, or has only a part of the reserve, for a while.</summary>
    FollowerDiskFull,

    /// <summary>A member's disk has about as much free space as the reserve for a while.</summary>
    DiskNearlyFull,

    /// <summary>Each flush of the leader takes up to 850 ms for a while.</summary>
    LeaderDiskSlow,

    /// <summary>The same for a follower.</summary>
    FollowerDiskSlow,

    /// <summary>The same for all members.</summary>
    AllDisksSlow,

    /// <summary>No flush of the leader returns for a while.</summary>
    LeaderDiskStalled,

    /// <summary>The same for a follower.</summary>
    FollowerDiskStalled,

    /// <summary>The same for all members.</summary>
    AllDisksStalled,

    /// <summary>A member rewrites its store.</summary>
    Defragmented,

    /// <summary>Leadership is transferred to a follower.</summary>
    LeadershipMoved,

    /// <summary>All database processes are killed, and the database is restarted.</summary>
    DatabaseKilled,

    /// <summary>SIGKILL for all members. All but one lose their data directories.</summary>
    AllKilledAndWiped,

    /// <summary>All traffic between the leader and the other members is dropped for a while.</summary>
    LeaderIsolated,

    /// <summary>All traffic between a follower and the other members is dropped for a while.</summary>
    FollowerIsolated,

    /// <summary>The traffic between the leader and one follower is dropped for a while. Both still reach the other members.</summary>
    LinkDown,

    /// <summary>SIGKILL for all members.</summary>
    AllKilled,

    /// <summary>SIGKILL for a follower, whose store is then deleted. It keeps its Raft log.</summary>
    ReplicaWiped,

    /// <summary>The leader is removed from the cluster, and rejoins from scratch.</summary>
    LeaderRemoved,

    /// <summary>The open connections to the members and to the database are closed several times. New ones succeed.</summary>
    ConnectionsReset,

    /// <summary>A follower's end of its connections with the leader is reset. The leader's end stays open for a while.</summary>
    ConnectionsHalfOpen,

    /// <summary>The leader is paused without its clocks noticing, and resumes before its network does.</summary>
    LeaderFrozen,

    /// <summary>The same for a follower.</summary>
    FollowerFrozen,

    /// <summary>The leader's wall clock jumps in one direction and then in the other, and stays wrong.</summary>
    LeaderClockStepped,

    /// <summary>The same for a follower.</summary>
    FollowerClockStepped,

    /// <summary>SIGKILL for the leader, whose disk loses what was not flushed.</summary>
    LeaderPowerCut,

    /// <summary>The same for a follower.</summary>
    FollowerPowerCut,

    /// <summary>The same for all members.</summary>
    AllPowerCut,

    /// <summary>SIGKILL for the witness.</summary>
    WitnessKilled,

    /// <summary>All traffic between the witness and the other members is dropped for a while.</summary>
    WitnessIsolated,

    /// <summary>A named store's replica moves. Meanwhile its source, its target or a leader is killed.</summary>
    ReplicaMoved,

    /// <summary>The same for all replicas of a member.</summary>
    MemberDrained,

    /// <summary>The same for the replicas that a rebalance moves.</summary>
    StoresRebalanced,

    /// <summary>SIGKILL for all members of a zone, after a rebalance has spread the stores.</summary>
    ZoneLost,

    /// <summary>A member with replicas never returns. A new one takes its place only after the cluster has repaired its stores.</summary>
    MemberLost,

    /// <summary>A member with replicas is started with an empty directory, and then with its own.</summary>
    VolumeUnmounted,
}
