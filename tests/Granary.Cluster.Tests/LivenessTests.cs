namespace Granary.Cluster.Tests;

/// <summary>A member's life does not depend on whether the other silos can reach it.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class LivenessTests : GroupTest
{
    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_follower_that_is_paused_while_another_restarts_keeps_its_watches(ClusterEngine engine)
    {
        var group = await Start(engine);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var paused = AnyBut(group, leader);
        var restarted = AnyBut(group, leader, paused);
        using var watch = await OpenWatch.Start(paused, "a");

        Signals.TrySend(paused.ProcessId, Signals.StandStill);
        Assert.Equal(0, await restarted.Stop(Cancellation));
        await restarted.StartAgain(Cancellation);
        await OutlastEviction(restarted);
        Signals.TrySend(paused.ProcessId, Signals.Continue);

        await AssertUndisturbed(group, paused, watch);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft, "--enable-grain-dashboard=false")]
    [InlineData(ClusterEngine.Raft, "--enable-grain-dashboard=true")]
    [InlineData(ClusterEngine.Postgres, "--enable-grain-dashboard=false")]
    [Needs(Need.Linux)]
    public async Task A_follower_that_reaches_only_the_leader_restarts_and_serves(ClusterEngine engine, string flag)
    {
        var group = await Start(engine, flag);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var other = AnyBut(group, leader);
        var restarted = AnyBut(group, leader, other);
        using var watch = await OpenWatch.Start(other, "a");

        await restarted.Stop(Cancellation);
        var starting = restarted.StartAgain(Cancellation);
        await Eventually.Holds("it has a process", () => Task.FromResult(restarted.IsRunning), Generous, Cancellation);
        group.Partition(restarted, [other]);
        await starting;
        await Write(restarted, "b");
        await OutlastEviction(restarted);

        await AssertUndisturbed(group, other, watch);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task Writes_resume_although_the_connections_from_before_a_partition_stay_silent(ClusterEngine engine)
    {
        var group = await Start(engine);
        var follower = AnyBut(group, await group.AwaitLeader(Generous, Cancellation));
        using var watch = await OpenWatch.Start(follower, "a");
        group.Servers.ToList().ForEach(server => group.PeerWireOf(server).SilenceOpenConnections());

        await Write(follower, "b");
        await AssertUndisturbed(group, follower, watch);
    }

    [Fact]
    [Needs(Need.Linux, Need.Postgres)]
    public async Task A_leader_that_reaches_only_PostgreSQL_hands_over_and_keeps_its_watches()
    {
        var group = await Start(ClusterEngine.Postgres);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        using var watch = await OpenWatch.Start(leader, "a");
        group.Partition(leader, group.Servers.Where(server => server != leader));
        await Logs(leader, "cannot reach this leader");
        await Write(AnyBut(group, leader), "b");
        group.Heal();
        await AssertUndisturbed(group, leader, watch);
    }

    [Fact]
    [Needs(Need.Linux, Need.Postgres)]
    public async Task A_PostgreSQL_member_serves_only_once_it_reaches_the_leader()
    {
        var group = await Start(ClusterEngine.Postgres);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var restarted = AnyBut(group, leader);
        await restarted.Stop(Cancellation);
        var starting = restarted.StartAgain(Cancellation);
        await Eventually.Holds("it has a process", () => Task.FromResult(restarted.IsRunning), Generous, Cancellation);
        group.Partition(restarted, [leader]);
        await Logs(restarted, "does not respond at its peer URL");
        Assert.False(starting.IsCompleted);
        group.Heal();
        await starting;
        await Write(restarted, "a");
    }

    private async Task<MemberGroup> Start(ClusterEngine engine, params string[] flags)
    {
        flags = ["--election-timeout=3000", .. flags];
        if (engine == ClusterEngine.Postgres)
        {
            return Own(await PostgresGroup.Start(3, hasWires: true, diskMebibytes: null, Cancellation, flags));
        }

        var group = Own(new RaftGroup(Product.Granary, flags) { HasWires = true });
        await group.Found(3, Cancellation);
        return group;
    }

    // Orleans would declare a silo dead after eight missed probes. Granary's own probes of it run at the same interval.
    private static Task OutlastEviction(Server observer) => Eventually.Holds(
        "twelve probes have failed",
        async () => (await PlainHttp.Get($"{observer.Address}/metrics", Cancellation)).Split('\n').Any(static line =>
            line.StartsWith("etcd_network_peer_sent_failures_total{", StringComparison.Ordinal)
            && int.TryParse(line.Split(' ')[1], out var failures) && failures >= 12),
        Generous,
        Cancellation);

    private static async Task AssertUndisturbed(MemberGroup group, Server watched, OpenWatch watch)
    {
        var revision = await Write(watched, "a");
        Assert.Contains(revision, await watch.RevisionsThrough(revision));
        Assert.Equal(group is RaftGroup ? 3 : null, await RaftGroup.Metric(watched, "granary_raft_silos", Cancellation));
        Assert.DoesNotContain("Fatal silo error", group.Logs, StringComparison.Ordinal);
        Assert.DoesNotContain("restarting the server", group.Logs, StringComparison.Ordinal);
    }
}
