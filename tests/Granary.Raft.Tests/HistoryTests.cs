using Granary.Raft.Tests.Simulation;

namespace Granary.Raft.Tests;

/// <summary>Random histories with crashes, partitions, stalled disks, snapshots, witnesses and voter changes.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class HistoryTests
{
    [Fact]
    public async Task No_history_violates_a_safety_property_and_every_cluster_recovers()
    {
        var first = Seeds.Next("GRANARY_RAFT_SEED");
        var count = Tier.Count(quick: 48, full: 1000, "GRANARY_RAFT_HISTORIES");
        var (writes, reads, terms, snapshots, voterChanges, witnessTrims) = (0, 0, 0, 0, 0, 0);
        var options = new ParallelOptions { MaxDegreeOfParallelism = 24, CancellationToken = TestContext.Current.CancellationToken };
        await Parallel.ForAsync(first, first + count, options, async (seed, _) =>
        {
            await using var history = new RandomHistory(seed);
            var failure = await Record.ExceptionAsync(history.Run);
            Assert.True(failure is null && history.Cluster.Checker.Violations.Count == 0, $"GRANARY_RAFT_SEED={seed}: {failure}\n{history.Cluster}");
            Interlocked.Add(ref writes, history.Writes);
            Interlocked.Add(ref reads, history.Reads);
            Interlocked.Add(ref terms, history.Cluster.Checker.Terms);
            Interlocked.Add(ref snapshots, history.Cluster.Snapshots);
            Interlocked.Add(ref voterChanges, history.Cluster.Checker.VoterChanges);
            Interlocked.Add(ref witnessTrims, history.Cluster.Checker.WitnessTrims);
        });

        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{count} histories from seed {first}: {writes} writes, {reads} reads, {terms} terms, {snapshots} snapshots, " +
            $"{voterChanges} voter changes, {witnessTrims} trims by witnesses");
        Assert.All([writes, reads, terms - count, snapshots, voterChanges, witnessTrims], static total => Assert.True(total > 0));
    }
}
