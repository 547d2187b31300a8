using Granary.Nemesis.Tests.Faults;
using Granary.Nemesis.Tests.Load;
using Granary.Nemesis.Tests.Scenarios;

namespace Granary.Nemesis.Tests;

/// <summary>What the seeds draw.</summary>
public sealed class ScenarioTests
{
    private static readonly Fault[] OfStores =
        [Fault.ReplicaMoved, Fault.MemberDrained, Fault.StoresRebalanced, Fault.ZoneLost, Fault.MemberLost, Fault.VolumeUnmounted];

    [Fact]
    public void A_seed_determines_its_scenario()
    {
        Assert.Equal($"{Swarm.Draw(5)}", $"{Swarm.Draw(5)}");
        Assert.NotEqual(Swarm.Draw(5).Features, Swarm.Draw(6).Features);
    }

    [Fact]
    public void A_thousand_seeds_draw_every_fault_and_every_feature()
    {
        var scenarios = Enumerable.Range(0, 1000).Select(Swarm.Draw).ToList();
        Assert.All(Enum.GetValues<Fault>().Except(OfStores), fault => Assert.Contains(scenarios, scenario => scenario.Has(fault)));
        Assert.All(Enum.GetValues<Feature>(), feature => Assert.Contains(scenarios, scenario => scenario.Has(feature)));
    }

    [Fact]
    public void Named_stores_always_get_a_spare_host_and_all_their_own_faults_and_can_get_every_fault_of_Raft()
    {
        var scenarios = Enumerable.Range(0, 1000).Select(Swarm.DrawWithStores).ToList();
        Assert.All(scenarios, static one => Assert.True(one.FullVoters + one.ReadReplicas > 3 && OfStores.All(one.Has), $"{one}"));
        var ofRaft = Enumerable.Range(0, 1000).Select(Swarm.Draw).Where(static one => one.Engine == Engine.Raft).ToList();
        var faults = Enum.GetValues<Fault>().Where(fault => ofRaft.Exists(one => one.Has(fault)));
        Assert.All(faults, fault => Assert.Contains(scenarios, one => one.Has(fault)));
    }

    // A change of the draw gives the seeds other scenarios. Choose new seeds if this fails.
    [Fact]
    public void The_fixed_seeds_cover_every_engine_and_the_combinations_that_have_stopped_a_cluster()
    {
        var scenarios = Array.ConvertAll(SwarmTests.FixedSeeds, Swarm.Draw);
        Assert.Equal(Enum.GetValues<Engine>(), scenarios.Select(static one => one.Engine).Distinct().Order());
        Assert.Contains(scenarios, static one => one.Has(Feature.TightQuota) && one.Has(Feature.SteadyOverwrites));
        Assert.Contains(scenarios, static one => one.Has(Feature.TightQuota) && one.Has(Fault.FollowerNeedsSnapshot));
        Assert.Contains(scenarios, static one => one.Has(Feature.UnequalSettings) && one.ReadReplicas > 0);
        Assert.Contains(scenarios, static one => one.Has(Feature.SmallHeap) && one.Has(Feature.ManyWatchers));
        Assert.Contains(scenarios, static one => one.Has(Feature.RequireLeader) && one.Has(Fault.LeaderKilled) && one.Voters > 1);
        Assert.Contains(scenarios, static one => one.Has(Fault.ConnectionsHalfOpen));
        Assert.Contains(scenarios, static one => one.Has(Fault.AllDisksSlow));

        // These would need loop devices, and the build of a release.
        Assert.DoesNotContain(scenarios, static one => one.Has(Feature.PowerCuts) || one.Has(Feature.LastRelease));
    }

    [Fact]
    public void A_value_decodes_to_its_name_only_if_every_byte_is_intact()
    {
        var name = Payload.Name(client: 1, number: 2, bytes: 1000);
        var value = Payload.Encode("key", name).ToByteArray();
        Assert.Equal((1000, name), (value.Length, Payload.Decode("key", value)));
        Assert.NotEqual(name, Payload.Decode("other", value));
        Assert.NotEqual(name, Payload.Decode("key", value.AsSpan(..^1)));
    }
}
