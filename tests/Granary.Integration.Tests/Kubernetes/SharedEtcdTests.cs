using System.Globalization;
using Granary.Protos;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Two API servers share an etcd by prefix, and one of them moves to a named store.</summary>
[Needs(Need.Etcd, Need.Kubernetes)]
public sealed class SharedEtcdTests : IntegrationTest
{
    private const string ConfigMaps = "/api/v1/namespaces/kube-public/configmaps";
    private const string Events = "/api/v1/namespaces/kube-public/events";

    [Fact]
    public async Task One_tenant_moves_with_its_leases_and_the_other_notices_nothing()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var group = new RaftGroup(Product.Granary);
        using var cluster = new StoreCluster(group);
        await cluster.Found(1, Cancellation);
        await cluster.Create("a", Cancellation);
        var store = cluster.AddressOf("a", group.Servers[0]);

        // One prefix starts with the other.
        await using var moving = await StartApi("/team-a");
        await using var staying = await StartApi("/team-ab");
        await using var ofStaying = await ObjectWriter.Start(staying, ConfigMaps, "b", Cancellation);
        await using var ofEvents = await ObjectWriter.Start(moving, Events, "event", Cancellation);
        await ofEvents.AwaitMore(Cancellation);

        string[] import =
            ["import", "--from", etcd.Address, "--to", store, "--prefix=/team-a/", "--bump-revision=1000000000", "--mark-compacted"];
        using var following = Tool.StartGranary(import);
        IReadOnlyCollection<string> events;
        try
        {
            await Eventually.Holds("the copy starts", async () => (await Stored("/team-a/events/")).Count > 0, Generous, Cancellation);
            await Task.WhenAll(ofEvents.AwaitMore(Cancellation), ofStaying.AwaitMore(Cancellation));
            events = await ofEvents.Finish(Cancellation);
            await Eventually.Holds(
                "it follows", async () => (await Stored("/team-a/events/kube-public/")).Count == events.Count, Generous, Cancellation);
        }
        finally
        {
            Signals.Send(following, GranaryProgram.StopSignal);
        }

        Assert.Equal(0, (await Tool.End(following, Cancellation)).ExitCode);
        var cached = await ResourceVersion();
        await moving.StopApi(Cancellation);
        var last = await Tool.Granary(Cancellation, [.. import, "--once", "--delete"]);
        Assert.True(last.ExitCode == 0, last.All);
        await moving.RestartApi($"--etcd-servers={store}", Cancellation);

        Assert.Equal(events, await moving.Names(Events, pageSize: 1000, Cancellation));
        Assert.All(await Stored("/team-a/events/"), static stored => Assert.NotEqual(0, stored.Lease));
        Assert.Empty(await Stored("/team-ab/"));

        // A controller resumes its watch from the revision in its cache, and must be told to list again.
        Assert.True(await ResourceVersion() > cached);
        var resumed = new Uri($"{Events}?watch=1&timeoutSeconds=30&resourceVersion={cached}", UriKind.Relative);
        Assert.Contains("\"code\":410", await moving.Http.GetStringAsync(resumed, Cancellation), StringComparison.Ordinal);
        await using var ofMoved = await ObjectWriter.Start(moving, ConfigMaps, "a", Cancellation);
        await Task.WhenAll(ofMoved.AwaitMore(Cancellation), ofStaying.AwaitMore(Cancellation));
        Assert.Equal((await ofMoved.Finish(Cancellation)).Count, (await Stored("/team-a/configmaps/kube-public/")).Count);

        // Its one watch has had every event since before the import.
        await ofStaying.Finish(Cancellation);

        Task<ControlPlane> StartApi(string prefix) =>
            ControlPlane.Start([$"--etcd-servers={etcd.Address}", $"--etcd-prefix={prefix}"], Cancellation, isApiOnly: true);

        async Task<long> ResourceVersion() =>
            long.Parse((string)(await moving.Get(Events, Cancellation))["metadata"]!["resourceVersion"]!, CultureInfo.InvariantCulture);

        async Task<IReadOnlyList<KeyValue>> Stored(string prefix)
        {
            using var channel = Channels.To(store);
            var range = new RangeRequest { Key = Bytes(prefix), RangeEnd = Bytes(prefix[..^1] + "0"), KeysOnly = true };
            return (await new KV.KVClient(channel).RangeAsync(range, cancellationToken: Cancellation)).Kvs;
        }
    }
}
