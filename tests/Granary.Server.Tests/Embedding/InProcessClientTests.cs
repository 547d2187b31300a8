using System.Security.Cryptography;
using Granary.Api.Metrics;
using Granary.Client;
using Granary.Hosting.InProcess;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Embedding;

/// <summary>An application calls the server of its process, and gets the same results as a gRPC client.</summary>
public sealed class InProcessClientTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Its_writes_are_visible_to_other_clients_and_theirs_to_it()
    {
        await using var host = await Start();
        using var outside = new GranaryClient(host.ClientUrls[0]);
        var client = host.Services.CreateInProcessClient();
        await outside.PutAsync("visits", "1", cancellationToken: Cancellation);
        await client.PutAsync("visits", "2", cancellationToken: Cancellation);
        Assert.Equal("2", (await outside.GetAsync("visits", Cancellation))!.Value.ToString());

        var update = await FirstAsync(client.WatchAsync("visits", new WatchOptions { StartRevision = 2 }, Cancellation));
        Assert.Equal("1", update.Events[0].KeyValue.Value.ToString());
    }

    [Fact]
    public async Task Its_calls_are_in_the_charts_and_the_rpc_metrics()
    {
        await using var host = await Start();
        var client = host.Services.CreateInProcessClient();
        var puts = host.Services.GetRequiredService<RpcMetrics>().Find("/etcdserverpb.KV/Put")!;
        var (calls, durations) = (puts.Started, Durations());
        for (var i = 0; i < 5; i++)
        {
            await client.PutAsync("k", "v", cancellationToken: Cancellation);
        }

        Assert.Equal((5, 5), (puts.Started - calls, Durations() - durations));

        long Durations() => Enumerable.Range(0, DurationCounts.Classes).Sum(puts.Measure().Of);
    }

    [Fact]
    public async Task A_caller_may_reuse_its_arrays_after_a_call()
    {
        await using var host = await Start();
        var client = host.Services.CreateInProcessClient();
        byte[] key = [.. "key"u8], value = [.. "value"u8];
        var put = await client.PutAsync(key, value, cancellationToken: Cancellation);
        value.AsSpan().Clear();
        key.AsSpan().Clear();
        Assert.Equal("value", (await client.GetAsync("key", Cancellation))!.Value.ToString());
        var update = await FirstAsync(client.WatchAsync("key", new WatchOptions { StartRevision = put.Revision }, Cancellation));
        Assert.Equal("key value", $"{update.Events[0].KeyValue.Key} {update.Events[0].KeyValue.Value}");
    }

    [Fact]
    public async Task A_background_service_that_fails_ends_the_server()
    {
        await using var host = await MemoryHost.Start(static silo => silo.Services.AddHostedService<Failing>());
        Assert.Equal(
            "the service Failing has failed: it was to be expected", await host.Failed.WaitAsync(TimeSpan.FromSeconds(60), Cancellation));
    }

    [Fact]
    public async Task Snapshot_chunks_stay_valid_after_later_reads()
    {
        await using var host = await Start();
        var client = host.Services.CreateInProcessClient();
        for (var i = 0; i < 100; i++)
        {
            await client.PutAsync($"key{i}", new byte[50_000], cancellationToken: Cancellation);
        }

        var pieces = new List<ReadOnlyMemory<byte>>();
        await foreach (var piece in client.SnapshotAsync(Cancellation))
        {
            pieces.Add(piece);
        }

        var bytes = pieces.SelectMany(piece => piece.ToArray()).ToArray();
        Assert.Equal(Convert.ToHexString(bytes.AsSpan(^32..)), Convert.ToHexString(SHA256.HashData(bytes.AsSpan(..^32))));
    }

    [Fact]
    public async Task It_needs_no_login()
    {
        await using var host = await Start();
        var client = host.Services.CreateInProcessClient();
        await client.Administration.AddRoleAsync("root", Cancellation);
        await client.Administration.AddUserAsync("root", "secret", Cancellation);
        await client.Administration.GrantRoleAsync("root", "root", Cancellation);
        await client.Administration.EnableAuthenticationAsync(Cancellation);
        await client.PutAsync("anything", "goes", cancellationToken: Cancellation);
        Assert.Equal("goes", (await client.GetAsync("anything", Cancellation))!.Value.ToString());
    }

    [Fact]
    public async Task The_quota_and_the_audit_log_hold_for_grains_too()
    {
        var audit = Path.GetTempFileName();
        try
        {
            await using var host = await Start(("quota-backend-bytes", "1048576"), ("audit-log", audit));
            var client = host.Services.CreateInProcessClient();
            await client.PutAsync("audited", "secret", cancellationToken: Cancellation);
            var refused = await Assert.ThrowsAsync<GranaryException>(async () =>
            {
                for (var i = 0; i < 1000; i++)
                {
                    await client.PutAsync($"key{i}", new byte[100_000], cancellationToken: Cancellation);
                }
            });
            Assert.Equal("etcdserver: mvcc: database space exceeded", refused.Message);
            var lines = await File.ReadAllLinesAsync(audit, Cancellation);
            var line = Assert.Single(lines, line => line.Contains("audited", StringComparison.Ordinal) || line.Contains("YXVkaXRlZA", StringComparison.Ordinal));
            Assert.Contains("\"peer\":\"in-cluster\"", line, StringComparison.Ordinal);
            Assert.DoesNotContain("secret", line, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(audit);
        }
    }

    [Fact]
    public async Task A_call_ends_when_it_is_canceled_and_a_watch_when_the_server_stops()
    {
        var host = await Start();
        var client = host.Services.CreateInProcessClient();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => client.GetAsync("key", new CancellationToken(canceled: true)));

        // This call stays open until the server stops, whatever happens before.
        var direct = new InProcessCalls(host.Services.GetRequiredService<InProcessAdapter>(), Generous, TimeProvider.System);
        var begun = new TaskCompletionSource();
        var watching = Task.Run(
            async () =>
            {
                await foreach (var response in direct.Watch(
                    new Protos.WatchCreateRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("key") }, Cancellation))
                {
                    begun.TrySetResult();
                }
            },
            Cancellation);
        await begun.Task.WaitAsync(Generous, Cancellation);
        await host.DisposeAsync();
        Assert.Equal("etcdserver: server stopped", (await Assert.ThrowsAsync<GranaryException>(() => watching)).Message);

        // A later call fails immediately, and is not retried.
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.GetAsync("key", Cancellation));
        await Assert.ThrowsAsync<ObjectDisposedException>(
            () => FirstAsync(client.WatchAsync("key", cancellationToken: Cancellation)).WaitAsync(Generous, Cancellation));
        await host.DisposeAsync();
    }

    [Theory]
    [InlineData("no-such-flag", "1", "'no-such-flag' is not a setting; settings have the names that granary serve --help lists, without the dashes")]
    [InlineData("auto-compaction-mode", "never", "--auto-compaction-mode")]
    public async Task A_setting_that_cannot_be_used_is_named(string name, string value, string message)
    {
        var exception = await Assert.ThrowsAsync<InvalidOperationException>(() => Start((name, value)));
        Assert.Contains(message, exception.Message, StringComparison.Ordinal);
    }

    private static Task<GranaryHost> Start(params (string Name, string Value)[] settings) => MemoryHost.Start(configure: null, settings);

    private static async Task<WatchUpdate> FirstAsync(IAsyncEnumerable<WatchUpdate> updates)
    {
        await foreach (var update in updates.WithCancellation(Cancellation))
        {
            return update;
        }

        throw new InvalidOperationException("the watch ended without a word");
    }

    private sealed class Failing(Microsoft.Extensions.Hosting.IHostApplicationLifetime lifetime) : Microsoft.Extensions.Hosting.BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await Task.Delay(Timeout.Infinite, lifetime.ApplicationStarted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new InvalidOperationException("it was to be expected");
        }
    }
}
