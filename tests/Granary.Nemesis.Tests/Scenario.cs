using System.Text.RegularExpressions;
using Granary.Nemesis.Tests.Faults;
using static Granary.Nemesis.Tests.Faults.Fault;

namespace Granary.Nemesis.Tests;

/// <summary>The cluster of one nemesis run, and the faults that apply to it.</summary>
internal sealed record Scenario(ClusterEngine Engine, int Members = 3)
{
    private static readonly Fault[] OnlyWithPostgres =
        [LeaderCutOff, LeaderUnheard, AnswersCut, LeaderTrickling, LeaderHalfClosed, LeaderTakenForDead, DatabaseKilled, AllKilledAndWiped];

    private static readonly Fault[] OnlyWithRaft = [LeaderIsolated, FollowerIsolated, LinkDown, AllKilled, ReplicaWiped, LeaderRemoved];

    private static readonly Fault[] OfMachines =
        [LeaderFrozen, FollowerFrozen, LeaderClockStepped, FollowerClockStepped, LeaderPowerCut, FollowerPowerCut, AllPowerCut];

    /// <summary>How often each kind of fault is injected.</summary>
    public int Rounds { get; init; } = 1;

    /// <summary>The maximum number of faults at a time.</summary>
    public int Overlap { get; init; } = 1;

    /// <summary>Whether the last member is a witness.</summary>
    public bool HasWitness { get; init; }

    /// <summary>Whether every second member runs the last release, whose failed calls are not checked.</summary>
    public bool IsMixed { get; init; }

    /// <summary>Whether each member has its own clocks, and a disk that can lose power instead of one that can be filled.</summary>
    public bool HasMachines { get; init; }

    /// <summary>Whether the members are so far apart that the leader pipelines its writes.</summary>
    public bool IsDistant { get; init; }

    /// <summary>The number of members that must be available.</summary>
    public int Quorum => Engine == ClusterEngine.Raft ? (Members / 2) + 1 : 1;

    public IEnumerable<Fault> Faults => Enum.GetValues<Fault>()
        .Except(Engine == ClusterEngine.Raft ? OnlyWithPostgres : OnlyWithRaft)
        .Except(HasMachines ? [LeaderDiskFull, FollowerDiskFull] : OfMachines)
        .Except(HasWitness ? [] : [WitnessKilled, WitnessIsolated])
        .Where(static fault => Regex.IsMatch($"{fault}", Environment.GetEnvironmentVariable("GRANARY_NEMESIS_FAULTS") ?? ""));
}
