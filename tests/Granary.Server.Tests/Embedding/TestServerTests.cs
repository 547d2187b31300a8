using Granary.Client;
using Granary.Testing;
using Granary.TestSupport;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Embedding;

/// <summary>The server that users start in their own tests.</summary>
public sealed class TestServerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Servers_that_start_concurrently_have_their_own_ports_and_stores()
    {
        var endpoints = await Task.WhenAll(Enumerable.Range(0, 6).Select(async i =>
        {
            await using var server = await GranaryTestServer.StartAsync(cancellationToken: Cancellation);
            Assert.Equal(2, (await server.Client.PutAsync("key", $"{i}", cancellationToken: Cancellation)).Revision);
            Assert.Equal([server.Endpoint], Assert.Single(await server.Client.Administration.ListMembersAsync(Cancellation)).ClientUrls);
            using var http = new HttpClient();
            Assert.Equal($"{i}", await http.GetStringAsync(new Uri($"{server.Endpoint}/kv/key"), Cancellation));
            return server.Endpoint;
        }));
        Assert.All(endpoints, static endpoint => Assert.Matches(@"^http://127\.0\.0\.1:[1-9]\d+$", endpoint));
    }

    [Fact]
    public async Task A_lease_expires_exactly_when_the_fake_clock_reaches_its_TTL()
    {
        var time = new FakeTimeProvider();
        await using var server = await GranaryTestServer.StartAsync(new() { TimeProvider = time }, Cancellation);
        using var http = new HttpClient();
        for (var round = 0; round < 20; round++)
        {
            using var body = new StringContent("value");
            (await http.PutAsync(new Uri($"{server.Endpoint}/kv/key?ttl=3600"), body, Cancellation)).EnsureSuccessStatusCode();
            time.Advance(TimeSpan.FromHours(1) - TimeSpan.FromMilliseconds(1));
            await server.WaitForExpiredLeasesAsync(Cancellation);
            Assert.NotNull(await server.Client.GetAsync("key", Cancellation));

            time.Advance(TimeSpan.FromMilliseconds(1));
            await server.WaitForExpiredLeasesAsync(Cancellation);
            Assert.Null(await server.Client.GetAsync("key", Cancellation));
        }
    }

    [Fact]
    public async Task The_holder_of_a_lease_loses_it_when_the_fake_clock_jumps()
    {
        var time = new FakeTimeProvider();
        await using var server = await GranaryTestServer.StartAsync(new() { TimeProvider = time }, Cancellation);
        await using var lease = await server.Client.GrantLeaseAsync(TimeSpan.FromMinutes(1), Cancellation);
        await server.Client.PutAsync("worker", "up", new PutOptions { LeaseId = lease.Id }, Cancellation);

        time.Advance(TimeSpan.FromMinutes(1));
        await server.WaitForExpiredLeasesAsync(Cancellation);
        Assert.Null(await server.Client.GetAsync("worker", Cancellation));
        await Eventually.Holds(
            "the holder is notified", () => Task.FromResult(lease.Lost.IsCancellationRequested), TimeSpan.FromSeconds(60), Cancellation);
    }

    [Fact]
    public async Task Settings_apply_and_a_wrong_setting_is_named()
    {
        await using var server = await GranaryTestServer.StartAsync(new() { Settings = { ["max-txn-ops"] = "1" } }, Cancellation);
        var rejected = await Assert.ThrowsAsync<GranaryException>(
            () => server.Client.Txn().Then(Op.Put("a", ""), Op.Put("b", "")).CommitAsync(Cancellation));
        Assert.Equal("etcdserver: too many operations in txn request", rejected.Message);

        var wrong = await Assert.ThrowsAsync<InvalidOperationException>(
            () => GranaryTestServer.StartAsync(new() { Settings = { ["max-txn-op"] = "1" } }, Cancellation));
        Assert.Contains("max-txn-ops", wrong.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task A_host_reports_the_ports_that_it_has_bound()
    {
        const string Any = "http://127.0.0.1:0";
        var settings = new Dictionary<string, string>
        {
            ["engine"] = "memory",
            ["log-level"] = "error",
            ["listen-client-urls"] = Any,
            ["advertise-client-urls"] = Any,
            ["listen-metrics-urls"] = "http://127.0.0.2:0",
        };
        await using var host = await GranaryHost.StartAsync(settings, Cancellation);
        await using var client = new GranaryClient(Assert.Single(host.ClientUrls));
        Assert.Null(await client.GetAsync("key", Cancellation));
        Assert.Equal(host.ClientUrls, host.HttpUrls);
        using var http = new HttpClient();
        Assert.Contains(
            "etcd_server_has_leader",
            await http.GetStringAsync(new Uri($"{Assert.Single(host.MetricsUrls.Except(host.HttpUrls))}/metrics"), Cancellation),
            StringComparison.Ordinal);
        Assert.Null(host.OrleansGateway);
    }
}
