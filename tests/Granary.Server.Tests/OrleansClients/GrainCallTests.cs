using System.Diagnostics;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Granary.Client;
using Granary.Orleans.Client;
using Granary.Protos;
using Granary.Server.Tests.Observability;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Server.Tests.OrleansClients;

/// <summary>What an Orleans client's calls carry to an embedded server. The client suite runs the API itself over this transport.</summary>
[Collection(AloneInProcess.Name)]
public sealed class GrainCallTests
{
    private readonly IPEndPoint _gateway = new(IPAddress.Loopback, LoopbackPorts.Take());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_calls_the_store_and_no_grain_of_the_program_that_embeds_it()
    {
        await using var server = await Start();
        await using var client = await Connect();
        var refused = Assert.Throws<ArgumentException>(() => client.Grains.GetGrain<ICounterGrain>("count"));
        Assert.Contains("Could not find an implementation", refused.Message, StringComparison.Ordinal);

        // The server could not deserialize this value.
        RequestContext.Set("local", new UriBuilder());
        Assert.Equal(2, (await client.Store.PutAsync("count", "1", cancellationToken: Cancellation)).Revision);
        RequestContext.Clear();
    }

    [Fact]
    public async Task A_call_has_the_permissions_of_the_user_that_the_client_names()
    {
        // With authentication enabled, the gateway needs certificates.
        var directory = Directory.CreateTempSubdirectory("granary-gateway-");
        var authority = new Authority(directory.FullName, "peers");
        var (certificate, key) = authority.Issue("member");
        await using var server = await MemoryHost.Start(
            null,
            [
                ("listen-orleans-url", $"https://{_gateway}"),
                ("peer-cert-file", certificate),
                ("peer-key-file", key),
                ("peer-trusted-ca-file", authority.CertificateFile),
            ]);
        await using var trusted = await ConnectAs(null);
        var administration = trusted.Store.Administration;
        await administration.AddUserAsync("root", "secret", Cancellation);
        await administration.GrantRoleAsync("root", "root", Cancellation);
        await administration.AddUserAsync("reader", null, Cancellation);
        await administration.EnableAuthenticationAsync(Cancellation);
        await trusted.Store.PutAsync("key", "value", cancellationToken: Cancellation);

        await using var reader = await ConnectAs("reader");
        Assert.Equal(
            StatusCode.PermissionDenied,
            (await Assert.ThrowsAsync<GranaryException>(() => reader.Store.GetAsync("key", Cancellation))).StatusCode);
        var watch = await Assert.ThrowsAsync<GranaryException>(
            () => reader.Store.WatchAsync("key", new WatchOptions { StartRevision = 1 }, Cancellation).FirstAsync(Cancellation).AsTask());
        Assert.Equal(StatusCode.PermissionDenied, watch.StatusCode);
        directory.Delete(recursive: true);

        Task<OrleansClientHost> ConnectAs(string? user) => OrleansClientHost.Connect([_gateway], "granary", client => client
            .AddGranaryClient(options => options.UserName = user)
            .UseTls(tls =>
            {
                tls.LocalCertificate = X509Certificate2.CreateFromPemFile(certificate, key);
                tls.OnAuthenticateAsClient = static (_, handshake) => handshake.TargetHost = "127.0.0.1";
                tls.AllowAnyRemoteCertificate();
            }));
    }

    [Theory]
    [InlineData(StatusCode.DeadlineExceeded)]
    [InlineData(StatusCode.Cancelled)]
    public async Task A_deadline_or_a_cancellation_ends_the_call_on_the_server(StatusCode expected)
    {
        var held = new HeldGrants();
        await using var server = await Start(silo => silo.AddIncomingGrainCallFilter(held));
        await using var client = await Connect(options => options.CallTimeout = expected == StatusCode.Cancelled ? Generous : TimeSpan.FromSeconds(3));
        using var cancel = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var grant = client.Store.GrantLeaseAsync(TimeSpan.FromMinutes(1), cancel.Token);
        await held.Arrived.Task.WaitAsync(Generous, Cancellation);
        if (expected == StatusCode.Cancelled)
        {
            await cancel.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => grant);
        }
        else
        {
            var late = await Assert.ThrowsAsync<GranaryException>(() => grant);
            Assert.Equal((StatusCode.DeadlineExceeded, true), (late.StatusCode, late.MayHaveHappened));
        }

        await held.Canceled.Task.WaitAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task The_span_of_the_server_continues_the_trace_of_the_client()
    {
        await using var receiver = await TraceReceiver.Start();
        await using var server = await Start(
            configure: null, ("enable-distributed-tracing", "true"), ("distributed-tracing-address", receiver.Address));
        await using var client = await Connect();
        using var caller = new Activity("caller") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        await client.Store.PutAsync("key", "value", cancellationToken: Cancellation);
        var span = await receiver.Await(caller.TraceId, "etcdserverpb.KV/Put");
        Assert.Equal(caller.SpanId.ToString(), Convert.ToHexStringLower(span.ParentSpanId.Span));
        await receiver.Await(caller.TraceId, "commit");
    }

    [Fact]
    public async Task The_server_ends_a_watch_that_is_closed_or_no_longer_read()
    {
        // Grain timers use the silo's clock.
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var server = await Start(silo => silo.Services.AddSingleton<TimeProvider>(time));
        await using var client = await Connect();
        await client.Store.PutAsync("key", "1", cancellationToken: Cancellation);
        await client.Store.WatchAsync("key", new WatchOptions { StartRevision = 1 }, Cancellation).FirstAsync(Cancellation);
        await Eventually.Holds("the closed watch has ended", () => HasWatchers(server, 0), Generous, Cancellation);

        await using var updates = client.Store.WatchAsync("key", new WatchOptions { StartRevision = 1 }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());
        await Eventually.Holds("the watch is counted", () => HasWatchers(server, 1), Generous, Cancellation);
        await Eventually.Holds(
            "the unread watch has ended",
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(10));
                return HasWatchers(server, 0);
            },
            Generous,
            Cancellation);

        // The client resumes it, and misses nothing.
        await client.Store.PutAsync("key", "2", cancellationToken: Cancellation);
        Assert.True(await updates.MoveNextAsync());
        Assert.Equal("2", Assert.Single(updates.Current.Events).KeyValue.Value.ToString());
    }

    [Fact]
    public async Task A_response_that_does_not_fit_into_a_message_is_an_error_with_a_remedy()
    {
        await using var server = await Start(
            static silo => silo.Configure<SiloMessagingOptions>(static messaging => messaging.MaxMessageBodySize = 1 << 20));
        await using var client = await Connect();
        await client.Store.PutAsync("a", new byte[600_000], cancellationToken: Cancellation);
        await client.Store.PutAsync("b", new byte[600_000], cancellationToken: Cancellation);
        var large = await Assert.ThrowsAsync<GranaryException>(
            () => client.Store.RangeAsync(KeyRange.All, cancellationToken: Cancellation));
        Assert.Contains("Read the range in pages", large.Message, StringComparison.Ordinal);
        Assert.Equal(
            2, await client.Store.EnumerateAsync(KeyRange.All, pageSize: 1, cancellationToken: Cancellation).CountAsync(Cancellation));
    }

    [Fact]
    public async Task A_method_of_a_later_release_is_unimplemented()
    {
        await using var server = await Start();
        await using var client = await Connect();
        var response = await client.Grains.GetGrain<IUnaryCallGrain>(0)
            .Call(new StoreRequest("/etcdserverpb.KV/Later", [], null, null, null), Generous, new Delivery(), Cancellation);
        Assert.Equal(StatusCode.Unimplemented, (StatusCode)response.Code);
    }

    [Fact]
    public async Task A_request_that_does_not_fit_into_a_message_is_an_error_and_the_connection_survives()
    {
        await using var server = await Start();
        await using var client = await OrleansClientHost.Connect(
            [_gateway], "granary", static client => client.Configure<ClientMessagingOptions>(static messaging => messaging.MaxMessageBodySize = 1 << 20));
        var large = await Assert.ThrowsAsync<GranaryException>(
            () => client.Store.PutAsync("key", new byte[1 << 20], cancellationToken: Cancellation));
        Assert.Equal((StatusCode.ResourceExhausted, false), (large.StatusCode, large.MayHaveHappened));
        Assert.Equal(2, (await client.Store.PutAsync("key", new byte[1_000_000], cancellationToken: Cancellation)).Revision);
    }

    [Fact]
    public async Task A_call_that_is_sent_twice_is_served_once()
    {
        await using var server = await Start();
        await using var client = await Connect();
        var put = new StoreRequest("/etcdserverpb.KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("key") }.ToByteArray(), null, null, null);
        var (unary, delivery) = (client.Grains.GetGrain<IUnaryCallGrain>(0), new Delivery());
        Assert.Equal(StatusCode.OK, (StatusCode)(await unary.Call(put, Generous, delivery, Cancellation)).Code);
        Assert.Equal(StatusCode.Unavailable, (StatusCode)(await unary.Call(put, Generous, delivery, Cancellation)).Code);
        Assert.Equal(1, (await client.Store.GetAsync("key", Cancellation))?.Version);

        var watch = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("key") } };
        var stream = client.Grains.GetGrain<IStreamCallGrain>(Guid.NewGuid());
        Assert.False(
            (await stream.Open(
                new StoreRequest("/etcdserverpb.Watch/Watch", watch.ToByteArray(), null, null, null), new Delivery(),
                Cancellation)).IsLast);
        Assert.Equal(StatusCode.Unavailable, (StatusCode)(await stream.Read(delivery, Cancellation)).Code);
    }

    [Fact]
    public async Task Calls_are_served_only_after_the_server_has_started()
    {
        var held = new HeldStart();
        var starting = Start(silo => silo.Services.AddHostedService(_ => held));
        await held.Arrived.Task.WaitAsync(Generous, Cancellation);
        await using var client = await Connect(static options => options.CallTimeout = Generous);
        var put = client.Store.PutAsync("key", "value", cancellationToken: Cancellation);
        var early = await client.Grains.GetGrain<IUnaryCallGrain>(0)
            .Call(new StoreRequest("/etcdserverpb.Maintenance/Status", [], null, null, null), Generous, new Delivery(), Cancellation);
        held.Released.SetResult();
        await using var server = await starting;
        Assert.Equal(StoreResponse.Starting.Detail, early.Detail);
        Assert.Equal(2, (await put).Revision);
    }

    private static async Task<bool> HasWatchers(GranaryHost server, int count)
    {
        using var http = new HttpClient();
        var metrics = await http.GetStringAsync(new Uri($"{server.HttpUrls[0]}/metrics"), Cancellation);
        return metrics.Split('\n').Any(line => line.Split(' ') is [var name, var value, ..] && name.Split('{')[0] == "etcd_debugging_mvcc_watcher_total" && value == $"{count}");
    }

    private Task<GranaryHost> Start(Action<ISiloBuilder>? configure = null, params (string Name, string Value)[] settings) =>
        MemoryHost.Start(configure, [("listen-orleans-url", $"http://{_gateway}"), .. settings]);

    private Task<OrleansClientHost> Connect(Action<GrainCallClientOptions>? configure = null) =>
        OrleansClientHost.Connect([_gateway], "granary", client => client.AddGranaryClient(configure));

    // Holds the grant at the lease grain until its token is canceled.
    private sealed class HeldGrants : IIncomingGrainCallFilter
    {
        public TaskCompletionSource Arrived { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Canceled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public async Task Invoke(IIncomingGrainCallContext context)
        {
            if (context.InterfaceName.EndsWith("ILeaseGrain", StringComparison.Ordinal) && context.MethodName == "Grant")
            {
                using var registration = context.Request.GetCancellationToken().Register(() => Canceled.TrySetResult());
                Arrived.TrySetResult();
                await Canceled.Task;
            }

            await context.Invoke();
        }
    }

    // Holds the host after the silo has started.
    private sealed class HeldStart : IHostedService
    {
        public TaskCompletionSource Arrived { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task StartAsync(CancellationToken cancellationToken)
        {
            Arrived.SetResult();
            return Released.Task.WaitAsync(cancellationToken);
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
