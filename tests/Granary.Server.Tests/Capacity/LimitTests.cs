using Google.Protobuf;
using Granary.Client;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Capacity;

/// <summary>Quotas of prefixes and request rates of users.</summary>
public sealed class LimitTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_write_over_a_quota_names_it_and_changes_nothing()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var client = new GranaryClient(server.Address);
        await client.PutAsync("a/1", "12345", cancellationToken: Cancellation);
        await client.Administration.Keyspace.SetQuotaAsync("a/", maxKeys: 2, cancellationToken: Cancellation);
        await client.Administration.Keyspace.SetQuotaAsync("a/b/", maxBytes: 10, cancellationToken: Cancellation);
        await Exceeds("\"a/b/\" is limited to 10 bytes", client.PutAsync("a/b/1", "123456", cancellationToken: Cancellation));
        await client.PutAsync("a/b/1", "12345", cancellationToken: Cancellation);
        await Exceeds("\"a/\" is limited to 2 keys", client.Txn().Then(Op.Put("other", "1"), Op.Put("a/c", "1")).CommitAsync(Cancellation));

        Assert.Null(await client.GetAsync("other", cancellationToken: Cancellation));
        Assert.Empty(await client.Administration.ListAlarmsAsync(Cancellation));
        await client.Txn().Then(Op.Put("a/c", "1"), Op.Delete("a/1")).CommitAsync(Cancellation);
    }

    [Fact]
    public async Task Above_a_quota_deletions_and_smaller_values_pass()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var client = new GranaryClient(server.Address);
        await Keyspaces.Fill(server.Kv, "a/", 5000);
        await client.Administration.Keyspace.SetQuotaAsync("a/", maxBytes: 100, maxKeys: 1, Cancellation);
        await client.PutAsync("a/000000", "less", cancellationToken: Cancellation);
        await client.DeleteAsync("a/000001", cancellationToken: Cancellation);
        await Exceeds("limited to 1 keys", client.PutAsync("a/new", "", cancellationToken: Cancellation));

        // A bulk deletion frees the quota only during its cleanup, which the next write waits for.
        await client.DeleteAsync(KeyRange.Prefix("a/"), cancellationToken: Cancellation);
        await client.PutAsync("a/new", "v", cancellationToken: Cancellation);
        await Eventually.Holds(
            "only the new key counts",
            async () => await client.Administration.Keyspace.ListLimitsAsync(Cancellation) is [{ UsedKeys: 1, UsedBytes: 6 }],
            TimeSpan.FromMinutes(1),
            Cancellation);
    }

    [Fact]
    public async Task Concurrent_writes_to_changing_ranges_fill_a_quota_exactly()
    {
        await using var server = await InProcessServer.Start(
            Cancellation,
            options => options with
            {
                InitialRangeSplits = ["q/2", "q/4", "q/6"],
                Balancing = new() { ChurnInterval = TimeSpan.FromMilliseconds(2) },
            });
        using var client = new GranaryClient(server.Address);
        for (var max = 5; max <= 100; max += 5)
        {
            await client.Administration.Keyspace.SetQuotaAsync("q/", maxKeys: max, cancellationToken: Cancellation);
            var puts = Enumerable.Range(0, 32).Select(i => client.PutAsync($"q/{i % 8}/{max}/{i}", "v", cancellationToken: Cancellation))
                .ToArray();
            await Task.WhenAny(Task.WhenAll(puts));
            Assert.Equal(5, puts.Count(put => put.IsCompletedSuccessfully));
        }
    }

    [Fact]
    public async Task A_rate_limits_one_user_but_not_keep_alives_and_only_root_changes_it()
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { BcryptCost = 4 });
        using var root = await Tenants.Enable(server, "a/");
        using var ann = Tenants.LogIn(server, "ann");
        var lease = await new Lease.LeaseClient(server.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, await Tenants.Headers(server, "ann"), cancellationToken: Cancellation);
        Assert.Equal(
            StatusCode.PermissionDenied,
            (await Assert.ThrowsAsync<GranaryException>(
                () => ann.Administration.Keyspace.SetRateLimitAsync("ann", 1, Cancellation))).StatusCode);
        Assert.Equal(
            StatusCode.PermissionDenied,
            (await Assert.ThrowsAsync<GranaryException>(() => ann.Administration.Keyspace.SplitRangeAsync("m", Cancellation))).StatusCode);
        await root.Administration.Keyspace.SetRateLimitAsync("ann", 1, Cancellation);

        var headers = await Tenants.Headers(server, "ann");
        var flood = Enumerable.Range(0, 200).Select(
            _ => server.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8("a/1") }, headers, cancellationToken: Cancellation).ResponseAsync);
        Assert.Equal("etcdserver: too many requests", (await Assert.ThrowsAsync<RpcException>(() => Task.WhenAll(flood))).Status.Detail);
        for (var i = 0; i < 20; i++)
        {
            await root.PutAsync("a/1", "v", cancellationToken: Cancellation);
            using var keepAlive = new Lease.LeaseClient(server.Channel).LeaseKeepAlive(headers, cancellationToken: Cancellation);
            await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease.ID }, Cancellation);
            Assert.True(await keepAlive.ResponseStream.MoveNext(Cancellation));
        }

        await root.Administration.Keyspace.RemoveRateLimitAsync("ann", Cancellation);
        await Task.WhenAll(flood);
    }

    [Fact]
    public async Task Invalid_changes_name_their_cause()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var client = new GranaryClient(server.Address);
        var admin = client.Administration.Keyspace;
        await Fails(StatusCode.InvalidArgument, "needs a maximum", admin.SetQuotaAsync("a", cancellationToken: Cancellation));
        await Fails(StatusCode.InvalidArgument, "negative", admin.SetQuotaAsync("a", maxKeys: -1, cancellationToken: Cancellation));
        await Fails(StatusCode.FailedPrecondition, "user name not found", admin.SetRateLimitAsync("nobody", 1, Cancellation));
        await Fails(StatusCode.NotFound, @"prefix ""a\x1b"" has no limit", admin.RemoveQuotaAsync("a\e", Cancellation));
        await Fails(StatusCode.FailedPrecondition, "no range starts at", admin.MergeRangeAsync("a", Cancellation));
        await Fails(StatusCode.InvalidArgument, "at most 1024 bytes", admin.SplitRangeAsync(new byte[1025], Cancellation));
        await Fails(StatusCode.InvalidArgument, "key is not provided", admin.SplitRangeAsync("", Cancellation));
    }

    private static Task Exceeds(string text, Task write) => Fails(StatusCode.ResourceExhausted, text, write);

    private static async Task Fails(StatusCode code, string text, Task call)
    {
        var failure = await Assert.ThrowsAsync<GranaryException>(() => call);
        Assert.Equal(code, failure.StatusCode);
        Assert.Contains(text, failure.Message, StringComparison.Ordinal);
    }
}
