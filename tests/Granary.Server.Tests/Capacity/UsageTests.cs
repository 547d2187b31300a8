using Google.Protobuf;
using Granary.Api.Usage;
using Granary.Client;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Server.Tests.Capacity;

/// <summary>The usage report.</summary>
public sealed class UsageTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_small_store_is_reported_exactly_at_any_depth_also_after_a_new_scan()
    {
        // The test uses no GranaryClient, which reads the key "health" when a call is slow. That read would add a row.
        await using var server = await Start();
        foreach (var (key, bytes) in new[] { ("/a/x/1", 10), ("/a/x/1", 2000), ("/a/x/1", 4), ("/a/2", 6), ("/b/y/1", 1), ("/gone/1", 3) })
        {
            var put = new PutRequest { Key = Bytes(key), Value = ByteString.CopyFrom(new byte[bytes]) };
            await server.Kv.PutAsync(put, cancellationToken: Cancellation);
        }

        await server.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("/gone/1") }, cancellationToken: Cancellation);
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("/b/y/1") } }, Cancellation);
        await watch.ResponseStream.MoveNext(Cancellation);

        string[] top = ["/a/ 2 20 2022 0", "/gone/ 0 0 10 0", "/b/ 1 7 0 1"];
        Assert.Equal(top, await Rows(server, ""));
        Assert.Equal(["/a/x/ 1 10 2022 0", "/a/ 1 10 0 0"], await Rows(server, "/a/"));
        server.Replica.Sizes.Scan(Cancellation);
        Assert.Equal(top, await Rows(server, ""));
        Assert.StartsWith("\"/a/x/\" (about 10 bytes live and 2022 of history)", LargestPrefixes.Describe(server.Replica.Sizes), StringComparison.Ordinal);

        await server.Kv.CompactAsync(new CompactionRequest { Revision = server.Replica.State.Revision }, cancellationToken: Cancellation);
        Assert.Equal(["/a/ 2 20 0 0", "/b/ 1 7 0 1"], (await Rows(server, "")).Take(2));
    }

    [Fact]
    public async Task A_large_prefix_is_estimated_and_a_small_one_after_it_is_counted()
    {
        await using var server = await Start();
        using var client = new GranaryClient(server.Address);
        await Keyspaces.Fill(server.Kv, "big/", 80_000);
        await client.PutAsync("small/1", "v", cancellationToken: Cancellation);
        var usage = await client.Administration.Keyspace.GetUsageAsync(cancellationToken: Cancellation);

        // The standard error is below 1 %.
        Assert.InRange(usage.Prefixes[0].Keys, 72_000, 88_000);
        Assert.InRange(usage.Prefixes[0].LiveBytes, 72_000 * 20, 88_000 * 20);
        Assert.True(usage.Prefixes[0].LiveEstimated && usage.Total.LiveEstimated);
        Assert.Equal((1, 8, false), (usage.Prefixes[1].Keys, usage.Prefixes[1].LiveBytes, usage.Prefixes[1].LiveEstimated));
    }

    [Fact]
    public async Task A_user_sees_only_readable_keys_and_own_requests()
    {
        await using var server = await Start();
        using var root = await Tenants.Enable(server, "a/mine/");
        using var ann = Tenants.LogIn(server, "ann");
        await root.Administration.Keyspace.SetQuotaAsync("a/", maxKeys: 10, cancellationToken: Cancellation);
        await Eventually.Holds(
            "both users' requests are in the window",
            async () =>
            {
                await root.PutAsync("a/secret", "v", cancellationToken: Cancellation);
                await ann.PutAsync("a/mine/1", "v", cancellationToken: Cancellation);
                var own = await ann.Administration.Keyspace.GetUsageAsync(cancellationToken: Cancellation);
                Assert.Equal((1, 9), (own.Total.Keys, own.Total.LiveBytes));
                Assert.All(own.HotKeys, key => Assert.Equal("a/mine/1", key.Key.ToStringUtf8()));
                Assert.Equal("ann", Assert.Single(own.Users).Name);
                var all = await root.Administration.Keyspace.GetUsageAsync(cancellationToken: Cancellation);

                // A client's probe after a slow call adds a third key.
                var written = all.HotKeys.Count(key => key.WritesPerSecond > 0);
                return written == 2 && all is { Users.Count: 2, Addresses: [{ Name: "127.0.0.1" }] };
            },
            TimeSpan.FromMinutes(1),
            Cancellation);
        Assert.Empty(await ann.Administration.Keyspace.ListLimitsAsync(Cancellation));
    }

    [Fact]
    public async Task Overwrites_that_change_a_values_size_keep_the_estimates_close()
    {
        await using var server = await Start();
        foreach (var bytes in (int[])[400, 10, 200])
        {
            foreach (var part in Enumerable.Range(100_000, 40_000).Chunk(128))
            {
                var puts = part.Select(number => new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"{number}"), Value = ByteString.CopyFrom(new byte[bytes]) } });
                await server.Kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Cancellation);
            }

            Assert.InRange(server.Replica.Sizes.LiveBytes / (40_000 * (6 + bytes)), 0.95, 1.05);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_log_line_of_the_nospace_alarm_names_the_largest_prefix()
    {
        await using var server = await Granary.TestSupport.Server.Start(Product.Granary, Cancellation, "--quota-backend-bytes=8MiB");
        using var client = new GranaryClient(server.Address);
        var full = await Assert.ThrowsAnyAsync<GranaryException>(async () =>
        {
            for (var i = 0; i < 1000; i++)
            {
                await client.PutAsync(
                    $"/big/{i}", System.Security.Cryptography.RandomNumberGenerator.GetBytes(100_000), cancellationToken: Cancellation);
            }
        });
        Assert.Contains("space exceeded", full.Message, StringComparison.Ordinal);
        await Eventually.Holds(
            "the log names the prefix",
            () => Task.FromResult(server.Log.Contains("\"/big/\" (about ", StringComparison.Ordinal)),
            TimeSpan.FromMinutes(1),
            Cancellation);
    }

    private static async Task<InProcessServer> Start()
    {
        var server = await InProcessServer.Start(Cancellation, options => options with { BcryptCost = 4 });
        await Eventually.Holds(
            "the store is scanned", () => Task.FromResult(server.Replica.Sizes.IsComplete), TimeSpan.FromMinutes(1), Cancellation);
        return server;
    }

    private static async Task<string[]> Rows(InProcessServer server, string prefix)
    {
        var admin = new KeyspaceAdmin.KeyspaceAdminClient(server.Channel);
        var usage = await admin.UsageAsync(new UsageRequest { Prefix = Bytes(prefix) }, cancellationToken: Cancellation);
        Assert.All(usage.Prefixes, row => Assert.False(row.LiveEstimated || row.HistoryEstimated));
        return [.. usage.Prefixes.Select(row => $"{row.Prefix.ToStringUtf8()} {row.Keys} {row.LiveBytes} {row.HistoryBytes} {row.Watchers}")];
    }
}
