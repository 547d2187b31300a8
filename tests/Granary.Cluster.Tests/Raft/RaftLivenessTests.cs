namespace Granary.Cluster.Tests.Raft;

/// <summary>A member's life does not depend on whether the other silos can reach it.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class RaftLivenessTests : RaftTest
{
    [Fact]
    public async Task A_follower_that_is_paused_while_another_restarts_keeps_its_watches()
    {
        var group = await Found(3);
        var leader = await group.AwaitLeader(Generous, Stop);
        var paused = AnyBut(group, leader);
        var restarted = AnyBut(group, leader, paused);
        using var watch = await OpenWatch.Start(paused, "a");

        Signals.TrySend(paused.ProcessId, Signals.StandStill);
        Assert.Equal(0, await restarted.Stop(Stop));
        await restarted.StartAgain(Stop);
        await OutlastEviction(restarted);
        Signals.TrySend(paused.ProcessId, Signals.Continue);

        await AssertUndisturbed(group, paused, watch);
    }

    [Theory]
    [InlineData("--enable-grain-dashboard=false")]
    [InlineData("--enable-grain-dashboard=true")]
    public async Task A_follower_that_reaches_only_the_leader_restarts_and_serves(string flag)
    {
        var group = await Found(3, flag);
        var leader = await group.AwaitLeader(Generous, Stop);
        var other = AnyBut(group, leader);
        var restarted = AnyBut(group, leader, other);
        using var watch = await OpenWatch.Start(other, "a");

        await restarted.Stop(Stop);
        var starting = restarted.StartAgain(Stop);
        await Eventually.Holds("it has a process", () => Task.FromResult(restarted.IsRunning), Generous, Stop);
        group.Partition(restarted, [other]);
        await starting;
        await Write(restarted, "b");
        await OutlastEviction(restarted);

        await AssertUndisturbed(group, other, watch);
    }

    [Fact]
    public async Task Writes_resume_although_the_connections_from_before_a_partition_stay_silent()
    {
        var group = await Found(3);
        var follower = AnyBut(group, await group.AwaitLeader(Generous, Stop));
        using var watch = await OpenWatch.Start(follower, "a");
        group.Servers.ToList().ForEach(server => group.PeerWireOf(server).SilenceOpenConnections());

        await Write(follower, "b");
        await AssertUndisturbed(group, follower, watch);
    }

    // Orleans would declare a silo dead after eight missed probes. Granary's own probes of it run at the same interval.
    private static Task OutlastEviction(Server observer) => Eventually.Holds(
        "twelve probes have failed",
        async () => (await PlainHttp.Get($"{observer.Address}/metrics", Stop)).Split('\n').Any(static line =>
            line.StartsWith("etcd_network_peer_sent_failures_total{", StringComparison.Ordinal)
            && int.TryParse(line.Split(' ')[1], out var failures) && failures >= 12),
        Generous,
        Stop);

    private static async Task AssertUndisturbed(RaftGroup group, Server watched, OpenWatch watch)
    {
        var revision = await Write(watched, "a");
        Assert.Contains(revision, await watch.RevisionsThrough(revision));
        Assert.Equal(3, await RaftGroup.Metric(watched, "granary_raft_silos", Stop));
        Assert.DoesNotContain("restarting the server", group.Logs, StringComparison.Ordinal);
    }
}
