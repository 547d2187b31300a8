using Grpc.Core;

namespace Granary.Cluster.Tests.Raft;

/// <summary>A physical compaction that is requested from a follower which removes history more slowly than the leader.</summary>
public sealed class FollowerCompactionTests : RaftTest
{
    private const int Versions = 20;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task The_follower_responds_after_its_own_removal_also_if_the_revision_is_already_compacted(Product product)
    {
        var group = NewGroup(product);
        await group.Found(3, Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        await follower.Kill(Cancellation);
        follower.Flags.Add("--experimental-compaction-batch-limit=2");
        follower.Flags.Add("--experimental-compaction-sleep-interval=100ms");
        await follower.StartAgain(Cancellation);
        await Write(follower, "ready");
        var first = await Put(leader, "key", "");

        var revision = await Overwrite(leader);
        await Compact(follower, revision, physical: true);
        Assert.Equal(revision - first, await RemovedVersions(follower));

        revision = await Overwrite(leader);
        await Compact(leader, revision, physical: false);
        var error = await Assert.ThrowsAsync<RpcException>(() => Compact(follower, revision, physical: true));
        Assert.Equal(StatusCode.OutOfRange, error.StatusCode);
        Assert.Equal(revision - first, await RemovedVersions(follower));
    }

    private static async Task<long> Overwrite(Server server) =>
        (await Task.WhenAll(Enumerable.Range(0, Versions).Select(_ => Write(server, "key")))).Max();

    private static async Task Compact(Server server, long revision, bool physical) => await new KV.KVClient(server.Channel).CompactAsync(
        new CompactionRequest { Revision = revision, Physical = physical },
        deadline: DateTime.UtcNow + Generous,
        cancellationToken: Cancellation);

    private static Task<double?> RemovedVersions(Server server) =>
        RaftGroup.Metric(server, "etcd_debugging_mvcc_db_compaction_keys_total", Cancellation);
}
