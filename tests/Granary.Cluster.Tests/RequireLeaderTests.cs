using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>A call that requires a leader outlasts a failover, because etcd's Go client does not retry after <c>no leader</c>.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class RequireLeaderTests : GroupTest
{
    private static readonly Metadata RequireLeader = new() { { "hasleader", "true" } };

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_watch_that_starts_during_a_failover_waits_for_the_next_leader(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);

        Signals.Send(leader.ProcessId, Signals.StandStill);
        await AwaitNoLeader(follower);
        using var watch = await OpenWatch.Start(follower, "key", RequireLeader);

        var revision = await Write(follower, "key");
        Assert.Contains(revision, await watch.RevisionsThrough(revision));
    }

    [Fact]
    public async Task An_open_watch_outlasts_a_failover_with_a_long_election_timeout()
    {
        var group = await StartThree(ClusterEngine.Raft, "--election-timeout=10000");
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        using var watch = await OpenWatch.Start(follower, "key", RequireLeader);

        Signals.Send(leader.ProcessId, Signals.StandStill);
        await AwaitNoLeader(follower);

        var revision = await Write(follower, "key");
        Assert.Contains(revision, await watch.RevisionsThrough(revision));
    }

    [Fact]
    public async Task A_call_fails_when_no_leader_can_be_elected()
    {
        var group = await StartThree(ClusterEngine.Raft);
        var survivor = await group.AwaitLeader(Generous, Cancellation);
        await Task.WhenAll(group.Servers.Where(server => server != survivor).Select(server => server.Kill(Cancellation)));
        await AwaitNoLeader(survivor);

        var range = new RangeRequest { Key = ByteString.CopyFromUtf8("key"), Serializable = true };
        var refused = await Assert.ThrowsAsync<RpcException>(
            async () => await new KV.KVClient(survivor.Channel).RangeAsync(range, RequireLeader, DateTime.UtcNow + Generous, Cancellation));
        Assert.Equal((StatusCode.Unavailable, "etcdserver: no leader"), (refused.StatusCode, refused.Status.Detail));
    }

    private static Task AwaitNoLeader(Server server) =>
        Eventually.Holds("the member has no leader", async () => (await StatusOf(server)).Leader == 0, Generous, Cancellation);
}
