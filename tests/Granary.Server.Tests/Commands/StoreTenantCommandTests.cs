using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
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
}
