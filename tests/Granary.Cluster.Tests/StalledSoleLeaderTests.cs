using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>No member can depose a leader that is the only voter, so its writes must time out by themselves when its disk stalls.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Strace)]
public sealed class StalledSoleLeaderTests : GroupTest
{
    [Fact]
    public async Task A_write_at_a_single_server_times_out()
    {
        var group = Own(new RaftGroup(Product.Granary));
        await group.Found(1, Cancellation);
        await AssertTimesOut(group.Servers[0], group.Servers[0]);
    }

    [Fact]
    public async Task A_write_at_a_read_replica_times_out()
    {
        var group = Own(new RaftGroup(Product.Granary, "--engine=raft"));
        await group.Found(1, Cancellation);
        var replica = group.PrepareReadReplica();
        await replica.StartAgain(Cancellation);
        await AwaitCurrentVersion(group);
        await AssertTimesOut(replica, group.Servers[0]);
    }

    private static async Task AssertTimesOut(Server called, Server stalled)
    {
        await Write(called, "before");
        await using (await SlowFlushes.Begin(stalled, Extended, Cancellation))
        {
            // The deadline is below Orleans' own timeout for a forwarded call.
            var failure = await Assert.ThrowsAsync<RpcException>(() => Put(called, "during", "", deadline: TimeSpan.FromSeconds(25)));
            Assert.Equal("etcdserver: request timed out", failure.Status.Detail);
        }

        await Write(called, "after");
    }
}
