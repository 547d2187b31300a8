namespace Granary.Nemesis.Tests;

/// <summary>The nemesis on the Raft engine.</summary>
public sealed class RaftNemesisTests
{
    private static readonly Scenario Three = new(ClusterEngine.Raft);

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public Task The_guarantees_hold_through_each_fault() => NemesisRun.Check(Three with { Rounds = 4 });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task The_guarantees_hold_through_overlapping_faults_with_power_cuts_and_wrong_clocks() =>
        NemesisRun.Check(Three with { Overlap = 2, HasMachines = true });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task The_guarantees_hold_with_five_members() => NemesisRun.Check(Three with { Members = 5, Overlap = 3, HasMachines = true });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task The_guarantees_hold_with_distant_members() => NemesisRun.Check(Three with { IsDistant = true, Overlap = 2 });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task The_guarantees_hold_with_a_witness() => NemesisRun.Check(Three with { HasWitness = true, Overlap = 2, HasMachines = true });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task A_cluster_of_two_releases_stays_linearizable() => NemesisRun.Check(Three with { Members = 4, IsMixed = true, Overlap = 2 });
}
