using Granary.Protos;
using Granary.Protos.Admin;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Two tenants' API servers on named stores of one cluster. The first keeps its events in a third store.</summary>
[Needs(Need.Kubernetes)]
public sealed class NamedStoreTests : IntegrationTest
{
    private const string ConfigMaps = "/api/v1/namespaces/kube-public/configmaps";
    private const string Events = "/api/v1/namespaces/kube-public/events";

    // A watch must reconnect within this time, or its revision is compacted.
    private const string FrequentCompaction = "--etcd-compaction-interval=10s";

    private static readonly string[] Stores = ["a", "a-events", "b"];

    [Fact]
    public async Task Two_API_servers_compact_independently_and_survive_a_kill_and_a_move()
    {
        await using var group = new RaftGroup(Product.Granary);
        using var cluster = new StoreCluster(group);
        await cluster.Found(3, Cancellation);
        foreach (var store in Stores)
        {
            await cluster.Create(store, Cancellation);
        }

        // It relays its connections until the replicas move to it.
        var spare = await cluster.AddHost(Cancellation);
        await using var b = await StartApi("b", "--etcd-compaction-interval=1h");
        await using var a = await StartApi("a", FrequentCompaction, $"--etcd-servers-overrides=/events#{Urls("a-events", ';')}");
        await using var ofA = await ObjectWriter.Start(a, ConfigMaps, "a", Cancellation);
        await using var ofEvents = await ObjectWriter.Start(a, Events, "event", Cancellation);

        // In a shared store, this compaction would remove the other tenant's history.
        var early = (await History("b")).Header.Revision;
        await AwaitCompaction("a", early);
        Assert.True((await History("b")).CompactRevision <= 0);
        Assert.NotEmpty(await Names("b", "namespaces", early));

        await b.RestartApi(FrequentCompaction, Cancellation);
        await using var ofB = await ObjectWriter.Start(b, ConfigMaps, "b", Cancellation);
        await AwaitMore();
        var victim = cluster.MemberNamed((await cluster.AwaitReady("a", Cancellation)).Leader);
        await victim.Kill(Cancellation);
        await AwaitMore();
        await victim.StartAgain(Cancellation);
        foreach (var store in Stores)
        {
            await MoveLeadersReplica(store);
        }

        await AwaitMore();
        await Task.WhenAll(Stores.Select(async store => await AwaitCompaction(store, (await History(store)).Header.Revision)));
        Assert.Equal(await ofA.Finish(Cancellation), await Names("a", "configmaps/kube-public"));
        Assert.Equal(await ofB.Finish(Cancellation), await Names("b", "configmaps/kube-public"));
        Assert.Equal(await ofEvents.Finish(Cancellation), await Names("a-events", "events/kube-public"));
        Assert.Empty(await Names("a", "events"));
        Assert.Empty(await Names("b", "events/kube-public"));
        Assert.Empty(await Names("a-events", "configmaps"));
        var ofDefault = await new Maintenance.MaintenanceClient(spare.Channel).StatusAsync(new(), cancellationToken: Cancellation);
        Assert.Equal(1, ofDefault.Header.Revision);

        string Urls(string store, char separator) => string.Join(separator, group.Servers.Select(one => cluster.AddressOf(store, one)));

        Task<ControlPlane> StartApi(string store, params string[] flags) =>
            ControlPlane.Start([$"--etcd-servers={Urls(store, ',')}", .. flags], Cancellation, isApiOnly: true);

        Task AwaitMore() => Task.WhenAll(ofA.AwaitMore(Cancellation), ofEvents.AwaitMore(Cancellation), ofB.AwaitMore(Cancellation));

        async Task MoveLeadersReplica(string store)
        {
            var leader = (await cluster.AwaitReady(store, Cancellation)).Leader;
            var move = new StoreMoveRequest { Name = store, From = leader, To = spare.MemberName };
            await cluster.Admin.StoreMoveAsync(move, cancellationToken: Cancellation);
            await cluster.Await(store, status => status.Replicas.All(replica => replica.Member != leader), Cancellation);
            Assert.Contains((await cluster.AwaitReady(store, Cancellation)).Replicas, replica => replica.Member == spare.MemberName);
        }

        async Task<HashKVResponse> History(string store)
        {
            using var channel = Channels.To(cluster.AddressOf(store, spare));
            return await new Maintenance.MaintenanceClient(channel).HashKVAsync(new(), cancellationToken: Cancellation);
        }

        Task AwaitCompaction(string store, long revision) => Eventually.Holds(
            $"the store {store} is compacted beyond revision {revision}",
            async () =>
            {
                // Each poll hashes the store.
                await Task.Delay(500, Cancellation);
                return (await History(store)).CompactRevision > revision;
            },
            Generous,
            Cancellation);

        async Task<List<string>> Names(string store, string collection, long revision = 0)
        {
            var prefix = $"/registry/{collection}";
            var range = new RangeRequest { Key = Bytes(prefix + "/"), RangeEnd = Bytes(prefix + "0"), Revision = revision };
            var found = await new KV.KVClient(cluster.Connect(store, spare)).RangeAsync(range, cancellationToken: Cancellation);
            return [.. found.Kvs.Select(static one => one.Key.ToStringUtf8().Split('/')[^1])];
        }
    }
}
