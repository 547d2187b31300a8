using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Server.Tests.Commands;

/// <summary>The settings and warnings that a platform with many tenants needs, on one member.</summary>
public sealed class StoreTenantCommandTests : StoreCommandTest
{
    [Fact]
    public async Task The_member_list_has_the_advertised_URLs_until_they_are_removed()
    {
        const string Balancer = "https://a.example:443";
        await Cluster.Found(1, Cancellation);
        Expect(0, $"--endpoints {Balancer} ", await Create("a", "--advertise-client-urls", " HTTPS://a.example:443/ ,"));
        Assert.Equal([Balancer], await Advertised());
        Expect(1, "\"https://a.example\" is not a client URL", await Store("set a --advertise-client-urls https://a.example"));
        Assert.Equal([Balancer], await Advertised());
        Expect(0, "endpoints", await Store("set a --advertise-client-urls", ""));
        Assert.Equal([Cluster.AddressOf("a", First)], await Advertised());

        async Task<IEnumerable<string>> Advertised()
        {
            var members = new Protos.Cluster.ClusterClient(Cluster.Connect("a", First));
            return (await members.MemberListAsync(new(), cancellationToken: Cancellation)).Members.Single().ClientURLs;
        }
    }

    [Fact]
    public async Task A_filling_store_without_compaction_and_quotas_beyond_the_disk_are_warned_of()
    {
        const string Uncompacted = "has never been compacted: run `granary store set a --auto-compaction-retention 1h`";
        const string Overcommitted = "but its disk has";
        await Cluster.Found(1, Cancellation);
        Expect(0, Overcommitted, await Create("a", "--quota-backend-bytes=1000000GiB"));
        Expect(0, Overcommitted, await Store("list"));
        await AwaitLog(Overcommitted);

        var kv = new KV.KVClient(Cluster.Connect("a", First));
        var value = new byte[200_000];
        for (var i = 0; i < 20; i++)
        {
            Random.Shared.NextBytes(value);
            await kv.PutAsync(new() { Key = Bytes("key"), Value = ByteString.CopyFrom(value) }, cancellationToken: Cancellation);
        }

        var roomy = await Cluster.Await("a", static store => store.SizeBytes >= 4_000_000, Cancellation);
        Assert.DoesNotContain(roomy.Condition.Warnings, static warning => warning.Contains("quota", StringComparison.Ordinal));
        var lowered = await Store($"set a --quota-backend-bytes {roomy.SizeBytes * 10 / 9}");
        Expect(0, Uncompacted, lowered);
        Assert.DoesNotContain(Overcommitted, lowered.All, StringComparison.Ordinal);
        await AwaitLog(Uncompacted);

        // An import or a restore compacts once.
        await kv.CompactAsync(new() { Revision = 2 }, cancellationToken: Cancellation);
        Expect(0, "most of that is history", await Store("list"));
        Assert.DoesNotContain("of its quota", (await Store("set a --auto-compaction-retention 1h")).All, StringComparison.Ordinal);

        Task AwaitLog(string text) =>
            Eventually.Holds(text, () => Task.FromResult(First.Log.Contains(text, StringComparison.Ordinal)), Generous, Cancellation);
    }

    [Fact]
    public async Task The_list_and_the_metrics_show_which_store_is_noisy()
    {
        await Cluster.Found(1, Cancellation);
        await Cluster.Create("reader", Cancellation);
        await Cluster.Create("writer", Cancellation);
        await Put("reader", bytes: 50_000);
        var reader = new KV.KVClient(Cluster.Connect("reader", First));
        for (var i = 0; i < 40; i++)
        {
            await reader.RangeAsync(new() { Key = Bytes("key") }, cancellationToken: Cancellation);
        }

        await Put("writer", bytes: 1_000_000);
        string[] names = ["requests", "written_bytes", "sent_bytes"];
        var page = await PlainHttp.Get($"{First.Address}/metrics", Cancellation);
        Assert.Equal([41, 50_009], names[..2].Select(name => Total(page, name, "reader")));
        Assert.Equal([1, 1_000_009], names[..2].Select(name => Total(page, name, "writer")));
        Assert.InRange(Total(page, names[2], "reader"), 2_000_000, 2_100_000);
        Assert.InRange(Total(page, names[2], "writer"), 1, 10_000);

        // The list has only the last seconds.
        await Eventually.Holds("the list has the writer first", ListsWriterFirst, Generous, Cancellation);

        async Task<bool> ListsWriterFirst()
        {
            await Put("writer", bytes: 1_000_000);
            await Put("reader", bytes: 1);
            return Regex.IsMatch((await Store("list --sort written")).Output, @"(?s)per second.*\bwriter\b[^\n]* [kM]B .*\breader\b");
        }
    }

    [Fact]
    public async Task A_store_above_its_rate_is_delayed_and_then_rejected_but_keeps_its_leases_and_its_health()
    {
        await Cluster.Found(1, Cancellation);
        await Cluster.Create("quiet", Cancellation);
        await Cluster.Create("noisy", Cancellation);
        var channel = Cluster.Connect("noisy", First);
        var kv = new KV.KVClient(channel);
        var leases = new Lease.LeaseClient(channel);
        await leases.LeaseGrantAsync(new() { ID = 1, TTL = 600 }, cancellationToken: Cancellation);
        Expect(1, "pass at least 10kB", await Store("set noisy --max-byte-rate 5"));
        Expect(0, "at most 1,000 requests and 10 kB per second", await Store("set noisy --max-rate 1000 --max-byte-rate 10kB"));

        // The limit survives a restart. Then one put leaves a debt of 100 seconds.
        await First.Stop(Cancellation);
        await First.StartAgain(Cancellation);
        await Cluster.AwaitReady("noisy", Cancellation);
        using var watch = new Watch.WatchClient(channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("key") } }, Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        await Put("noisy", bytes: 1_000_000);
        var change = watch.ResponseStream.MoveNext(Cancellation);

        var start = Stopwatch.GetTimestamp();
        var rejected = kv.PutAsync(new() { Key = Bytes("late") }, cancellationToken: Cancellation);
        using var keepAlive = leases.LeaseKeepAlive(cancellationToken: Cancellation);
        await keepAlive.RequestStream.WriteAsync(new() { ID = 1 }, Cancellation);
        Assert.True(await keepAlive.ResponseStream.MoveNext(Cancellation));
        await kv.RangeAsync(new() { Key = Bytes("/registry/health") }, cancellationToken: Cancellation);
        await new Maintenance.MaintenanceClient(channel).StatusAsync(new(), cancellationToken: Cancellation);
        Assert.Contains("true", await PlainHttp.Get($"{Cluster.AddressOf("noisy", First)}/health", Cancellation), StringComparison.Ordinal);
        await Put("quiet", bytes: 1_000_000);

        Assert.Equal("etcdserver: too many requests", (await Assert.ThrowsAsync<RpcException>(() => rejected.ResponseAsync)).Status.Detail);
        Assert.True(Stopwatch.GetElapsedTime(start) > TimeSpan.FromSeconds(10));
        await Cluster.Await("noisy", static store => store.Condition.Warnings.Any(WarnsOfRate), Cancellation);
        Assert.Equal(1, Total(await PlainHttp.Get($"{First.Address}/metrics", Cancellation), "rejected", "noisy"));
        Assert.False(change.IsCompleted);

        Expect(0, "at most 1,000 requests per second", await Store("set noisy --max-byte-rate 0"));
        Assert.True(await change.WaitAsync(Generous, Cancellation));
        Assert.Equal(0, (await kv.RangeAsync(new() { Key = Bytes("late") }, cancellationToken: Cancellation)).Count);

        static bool WarnsOfRate(string warning) => warning.Contains("--max-rate", StringComparison.Ordinal);
    }

    private static long Total(string page, string name, string store) => long.Parse(
        Regex.Match(page, $@"\ngranary_named_store_{name}_total\{{store=""{store}""\}} (\d+)").Groups[1].Value,
        CultureInfo.InvariantCulture);

    private async Task Put(string store, int bytes) => await new KV.KVClient(Cluster.Connect(store, First))
        .PutAsync(new() { Key = Bytes("key"), Value = ByteString.CopyFrom(new byte[bytes]) }, cancellationToken: Cancellation);
}
