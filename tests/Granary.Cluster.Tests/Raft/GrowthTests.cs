using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Raft;

/// <summary>A single server becomes the first member of a cluster without disturbing its clients.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class GrowthTests : RaftTest
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Needs(Need.Etcd)]
    public async Task No_write_fails_and_no_watch_closes(bool usesPeerTls)
    {
        var group = await Found(1, usesPeerTls ? [Server.SecurePeers, "--peer-auto-tls"] : []);
        var first = group.Servers[0];
        using var watch = await OpenWatch.Start(first, "a");
        var added = new TaskCompletionSource();
        var writers = Enumerable.Range(0, 4).Select(_ => WriteUntil(first, added.Task)).ToList();
        var second = group.PrepareJoiner();
        await Etcdctl(first, "member", "add", second.MemberName, $"--peer-urls={group.PeerUrlOf(second)}");
        added.SetResult();
        var revisions = (await Task.WhenAll(writers)).SelectMany(static own => own).Order().ToList();

        // Each member forwards a write to the other.
        await second.StartAgain(Cancellation);
        revisions.Add(await Put(second, "a", ""));
        await Etcdctl(first, "move-leader", await IdOf(second));
        revisions.Add(await Put(first, "a", ""));
        Assert.Equal(revisions, await watch.RevisionsThrough(revisions[^1]));
        await AssertEqualReplicas(first, second);
        Assert.DoesNotContain(" fail: ", first.Log, StringComparison.Ordinal);
        Assert.Equal(0, await first.Stop(Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_member_update_waits_for_the_growth()
    {
        var first = (await Found(1)).Servers[0];
        var cluster = new Protos.Cluster.ClusterClient(first.Channel);
        var self = Assert.Single(await MembersOf(first));
        var add = new MemberAddRequest { PeerURLs = { $"http://127.0.0.1:{LoopbackPorts.Take()}" }, IsLearner = true };
        var adding = cluster.MemberAddAsync(add, deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation).ResponseAsync;
        while (!adding.IsCompleted)
        {
            var updated = await cluster.MemberUpdateAsync(
                new() { ID = self.ID, PeerURLs = { self.PeerURLs } }, cancellationToken: Cancellation);
            Assert.Equal(self.PeerURLs, updated.Members.Single(member => member.ID == self.ID).PeerURLs);
        }

        Assert.Equal(2, (await adding).Members.Count);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_token_stays_valid_and_a_lease_still_expires()
    {
        var first = (await Found(1, "--bcrypt-cost=4")).Servers[0];
        await Etcdctl(first, "user", "add", "root:r");
        await Etcdctl(first, "auth", "enable");
        var call = new CallOptions(await LogInAsRoot(first, "r"), cancellationToken: Cancellation);
        var (kv, key) = (new KV.KVClient(first.Channel), ByteString.CopyFromUtf8("a"));
        var lease = await new Lease.LeaseClient(first.Channel).LeaseGrantAsync(new() { TTL = 5 }, call);
        await kv.PutAsync(new() { Key = key, Lease = lease.ID }, call);

        var add = new MemberAddRequest { PeerURLs = { $"http://127.0.0.1:{LoopbackPorts.Take()}" }, IsLearner = true };
        Assert.Equal(2, (await new Protos.Cluster.ClusterClient(first.Channel).MemberAddAsync(add, call)).Members.Count);
        await Eventually.Holds(
            "the key expires", async () => (await kv.RangeAsync(new() { Key = key }, call)).Count == 0, Generous, Cancellation);
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task A_server_whose_silo_has_another_address_grows_through_a_restart()
    {
        var group = NewGroup();
        var first = group.Prepare(1)[0];
        first.Flags.Add($"--listen-orleans-url=http://127.0.0.2:{LoopbackPorts.Take()}");
        await first.StartAgain(Cancellation);
        var second = await group.Grow(Cancellation);
        await Logs(first, "restarting the server");
        await Write(second, "a", "1");
        Assert.Equal("1", await Read(first, "a"));
    }

    private static async Task<List<long>> WriteUntil(Server server, Task done)
    {
        var revisions = new List<long>();
        while (!done.IsCompleted)
        {
            revisions.Add(await Put(server, "a", ""));
        }

        return revisions;
    }
}
