using Granary.Nemesis.Tests.Scenarios;
using static Granary.Nemesis.Tests.Faults.Fault;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>Which faults a scenario can have, and how they combine.</summary>
internal static class FaultRules
{
    public static bool IsPossible(Fault fault, Scenario scenario)
    {
        var (isRaft, isPostgres) = (scenario.Engine == Engine.Raft, scenario.Engine == Engine.Postgres);
        var hasFollowers = scenario.Voters + scenario.ReadReplicas > 1;
        if (StrikesFollower(fault) && !hasFollowers)
        {
            return false;
        }

        return fault switch
        {
            LeaderCutOff or LeaderUnheard or AnswersCut or LeaderTrickling or LeaderHalfClosed or DatabaseKilled => isPostgres,
            LeaderTakenForDead or AllKilledAndWiped => isPostgres && hasFollowers,
            LeaderIsolated or FollowerIsolated or LinkDown or ReplicaWiped => isRaft && hasFollowers,
            LeaderUnreachable or LeaderDeaf or LeaderSlow or ConnectionsHalfOpen => hasFollowers,
            AllKilled or AllDisksSlow or AllDisksStalled => hasFollowers,
            ConnectionsReset => hasFollowers || isPostgres,
            LeadershipMoved or FollowerRemoved => scenario.Voters > 1,
            LeaderRemoved => isRaft && scenario.Voters > 1,
            ReplicaMoved or MemberDrained or StoresRebalanced or ZoneLost or MemberLost or VolumeUnmounted => scenario.HasStores,
            FollowerNeedsSnapshot => scenario.Has(Feature.ShortLog),
            WitnessKilled or WitnessIsolated => scenario.Has(Feature.Witness),
            LeaderPowerCut or FollowerPowerCut or AllPowerCut => scenario.Has(Feature.PowerCuts),
            LeaderDiskFull or FollowerDiskFull or DiskNearlyFull => !scenario.Has(Feature.PowerCuts),

            // The guarantees name these exceptions: lease reads trust the clock, and certificates and tokens need the right time.
            LeaderFrozen or FollowerFrozen => !scenario.Has(Feature.LeaseReads),
            LeaderClockStepped or FollowerClockStepped => !scenario.Has(Feature.Tls) && !scenario.Has(Feature.JsonWebTokens),
            _ => true,
        };
    }

    /// <summary>Whether a fault overlaps with no other: it ends all members, or its repair needs the others.</summary>
    public static bool IsExclusive(Fault fault) => fault is AllKilled or AllKilledAndWiped or AllPowerCut or FollowerRemoved
        or LeaderRemoved or FollowerWiped or ReplicaWiped or LeaderTakenForDead or AllDisksSlow or AllDisksStalled
        or ReplicaMoved or MemberDrained or StoresRebalanced or ZoneLost or MemberLost or VolumeUnmounted;

    /// <summary>Whether a fault has no duration of its own.</summary>
    public static bool IsInstant(Fault fault) => fault is AllKilled or AllKilledAndWiped or AllPowerCut or FollowerRemoved or LeaderRemoved
        or FollowerWiped or ReplicaWiped or LeaderTakenForDead or LeaderPowerCut or FollowerPowerCut or LeadershipMoved or Defragmented
        or MemberLost or VolumeUnmounted;

    public static bool StrikesFollower(Fault fault) => fault is FollowerKilled or FollowerStopped or FollowerPaused or FollowerUnreachable
        or FollowerRemoved or FollowerWiped or FollowerDiskFull or FollowerIsolated or ReplicaWiped or FollowerFrozen
        or FollowerClockStepped or FollowerPowerCut or FollowerDiskSlow or FollowerDiskStalled or FollowerNeedsSnapshot;
}
