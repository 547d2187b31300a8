using System.Security.Cryptography;
using Granary.Api.Metrics;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Hosting.InProcess;
using Granary.Hosting.Lifetime;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Embedding;

/// <summary>Grains and services in a server's process call the store, and get the same results as a gRPC client.</summary>
public sealed class InProcessClientTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_grain_gets_a_client_whose_writes_are_visible_to_other_clients()
    {
        await using var host = await Start(out var address);
        using var outside = new GranaryClient(address);
        var counter = host.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("visits");
        Assert.Equal((1, 2, 3), (await counter.Next(), await counter.Next(), await counter.Next()));
        Assert.Equal("3", (await outside.GetAsync("visits", Cancellation))!.Value.ToString());

        var update = await FirstAsync(
            host.Services.GetRequiredService<IGranaryClient>().WatchAsync("visits", new WatchOptions { StartRevision = 2 }, Cancellation));
        Assert.Equal("1", update.Events[0].KeyValue.Value.ToString());
    }

    [Fact]
    public async Task Its_calls_are_in_the_charts_and_the_rpc_metrics()
    {
        await using var host = await Start(out _);
        var client = host.Services.GetRequiredService<IGranaryClient>();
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
        await using var host = await Start(out _);
        var client = host.Services.GetRequiredService<IGranaryClient>();
        byte[] key = [.. "key"u8], value = [.. "value"u8];
        var put = await client.PutAsync(key, value, cancellationToken: Cancellation);
        value.AsSpan().Clear();
        key.AsSpan().Clear();
        Assert.Equal("value", (await client.GetAsync("key", Cancellation))!.Value.ToString());
        var update = await FirstAsync(client.WatchAsync("key", new WatchOptions { StartRevision = put.Revision }, Cancellation));
        Assert.Equal("key value", $"{update.Events[0].KeyValue.Key} {update.Events[0].KeyValue.Value}");
    }

    [Fact]
    public async Task A_service_that_fails_ends_the_program_with_an_error()
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        string[] flags = ["--engine=memory", $"--listen-client-urls={address}", $"--advertise-client-urls={address}", "--log-level=error"];
        Assert.Equal(ServerFailedException.ExitCode, await GranaryHost.RunAsync(flags, static silo => silo.Services.AddHostedService<Failing>()));

        await using var host = await GranaryHost.StartAsync(
            flags.Select(static flag => flag[2..].Split('=', 2)).ToDictionary(static flag => flag[0], static flag => flag[1]),
            static silo => silo.Services.AddHostedService<Failing>(),
            Cancellation);
        Assert.Equal(
            "the service Failing has failed: it was to be expected", await host.Failed.WaitAsync(TimeSpan.FromSeconds(60), Cancellation));
    }

    [Fact]
    public async Task Snapshot_chunks_stay_valid_after_later_reads()
    {
        await using var host = await Start(out _);
        var client = host.Services.GetRequiredService<IGranaryClient>();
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
    public async Task The_server_may_do_anything_and_a_user_what_is_permitted()
    {
        await using var host = await Start(out _);
        var client = host.Services.GetRequiredService<IGranaryClient>();
        await client.Administration.AddRoleAsync("root", Cancellation);
        await client.Administration.AddUserAsync("root", "secret", Cancellation);
        await client.Administration.GrantRoleAsync("root", "root", Cancellation);
        await client.Administration.AddRoleAsync("app", Cancellation);
        await client.Administration.AddUserAsync("ann", "anns", Cancellation);
        await client.Administration.GrantRoleAsync("ann", "app", Cancellation);
        await client.Administration.GrantPermissionAsync(
            "app", new Permission(KeyRange.Prefix("app/"), PermissionKind.ReadWrite), Cancellation);
        await client.Administration.EnableAuthenticationAsync(Cancellation);
        await client.PutAsync("anything", "goes", cancellationToken: Cancellation);

        using var ann = As(host, "ann");
        await ann.PutAsync("app/a", "1", cancellationToken: Cancellation);
        var refused = await Assert.ThrowsAsync<GranaryException>(() => ann.PutAsync("anything", "2", cancellationToken: Cancellation));
        Assert.Equal((StatusCode.PermissionDenied, "etcdserver: permission denied", false), (refused.StatusCode, refused.Message, refused.MayHaveHappened));
        refused = await Assert.ThrowsAsync<GranaryException>(
            async () => await FirstAsync(ann.WatchAsync("anything", cancellationToken: Cancellation)));
        Assert.Equal(StatusCode.PermissionDenied, refused.StatusCode);

        using var stranger = As(host, "nobody");
        await Assert.ThrowsAsync<GranaryException>(() => stranger.GetAsync("app/a", Cancellation));
        Assert.Equal("goes", (await client.GetAsync("anything", Cancellation))!.Value.ToString());
    }

    [Fact]
    public async Task The_quota_and_the_audit_log_hold_for_grains_too()
    {
        var audit = Path.GetTempFileName();
        try
        {
            await using var host = await Start(out _, ("quota-backend-bytes", "1048576"), ("audit-log", audit));
            var client = host.Services.GetRequiredService<IGranaryClient>();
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
        var host = await Start(out _);
        var client = host.Services.GetRequiredService<IGranaryClient>();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => client.GetAsync("key", new CancellationToken(canceled: true)));

        // This call stays open until the server stops, whatever happens before.
        var direct = new InProcessCalls(
            host.Services.GetRequiredService<InProcessAdapter>(), userName: null, Generous, TimeProvider.System);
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
        var exception = await Assert.ThrowsAsync<InvalidOperationException>(() => Start(out _, (name, value)));
        Assert.Contains(message, exception.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Application_services_start_after_the_store_is_ready()
    {
        await using var host = await Start(out _);
        Assert.NotNull(host.Services.GetRequiredService<FirstWrite>().Written);
    }

    private static Task<GranaryHost> Start(out string address, params (string Name, string Value)[] settings)
    {
        address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var all = new Dictionary<string, string>
        {
            ["engine"] = "memory",
            ["listen-client-urls"] = address,
            ["advertise-client-urls"] = address,
            ["log-level"] = "error",
        };
        foreach (var (name, value) in settings)
        {
            all[name] = value;
        }

        return GranaryHost.StartAsync(
            all,
            silo =>
            {
                silo.AddGranaryClient();
                silo.Services.AddSingleton<FirstWrite>();
                silo.Services.AddHostedService(static services => services.GetRequiredService<FirstWrite>());
            },
            Cancellation);
    }

    private static GranaryClient As(GranaryHost host, string user) => new(
        new InProcessCalls(
            host.Services.GetRequiredService<InProcessAdapter>(), user, Generous, TimeProvider.System),
        TimeProvider.System);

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

    private sealed class FirstWrite(IGranaryClient client) : Microsoft.Extensions.Hosting.IHostedService
    {
        public PutResult? Written { get; private set; }

        public async Task StartAsync(CancellationToken cancellationToken) => Written = await client.PutAsync("first", "write", cancellationToken: cancellationToken);

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
