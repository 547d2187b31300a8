namespace Granary.Cluster.Tests.Postgres;

/// <summary>A follower that lags until the database has dropped its next record.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Linux, Need.Postgres)]
public sealed class PostgresLagTests : GroupTest
{
    [Fact]
    public async Task It_loads_the_base_snapshot_without_exiting()
    {
        var group = (PostgresGroup)await StartThree(ClusterEngine.Postgres, hasWires: true, "--postgres-snapshot-bytes=50000");
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = AnyBut(group, leader);
        await Write(lagging, "before");

        // The partition outlasts the other fault, because the leader still has the records in memory.
        group.Partition(lagging, group.Servers.Except([lagging]));
        group.WireOf(lagging).Set(TcpProxy.Wire.Cut);
        var next = await Index("max") + 1;
        await Eventually.Holds("the next record is dropped", IsDropped, Extended, Cancellation);
        await Write(leader, "after", "1");
        group.WireOf(lagging).Set(TcpProxy.Wire.Whole);
        await Logs(lagging, "which the log no longer contains");
        group.Heal();

        await Eventually.Holds("it loads the snapshot", () => Task.FromResult(!lagging.IsRunning || HasLoaded()), Generous, Cancellation);
        Assert.True(lagging.IsRunning);
        Assert.Equal("1", await Read(lagging, "after"));

        bool HasLoaded() => lagging.Log.Contains("Loaded the base snapshot", StringComparison.Ordinal);

        async Task<long> Index(string function) =>
            (long)(await group.Database.Execute($"SELECT {function}(index) FROM granary.log", Cancellation))!;

        async Task<bool> IsDropped()
        {
            await Write(leader, "filler", new string('v', 10_000));
            return await Index("min") > next;
        }
    }
}
