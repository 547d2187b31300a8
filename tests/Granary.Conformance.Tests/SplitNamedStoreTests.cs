using Granary.Protos.Admin;
using static Granary.Conformance.Tests.Requests;

namespace Granary.Conformance.Tests;

/// <summary>A write across ranges passes through the keyspace grain, whose key has a prefix in a named store.</summary>
public sealed class SplitNamedStoreTests
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_txn_and_a_deletion_across_ranges_take_one_revision_each()
    {
        var stop = TestContext.Current.CancellationToken;
        await using var group = new RaftGroup(Product.Granary);
        using var cluster = new StoreCluster(group);
        await cluster.Found(1, stop);
        await cluster.Create("split", stop);
        var channel = cluster.Connect("split", group.Servers[0]);
        await new KeyspaceAdmin.KeyspaceAdminClient(channel).RangeSplitAsync(new() { Key = Bytes("m") }, cancellationToken: stop);

        var kv = new KV.KVClient(channel);
        var written = await kv.TxnAsync(Txn(then: [Put("a"), Put("z")]), cancellationToken: stop);
        var deleted = await kv.DeleteRangeAsync(Delete("\0", "\0"), cancellationToken: stop);
        Assert.Equal((2, 3, 2), (written.Header.Revision, deleted.Header.Revision, deleted.Deleted));
    }
}
