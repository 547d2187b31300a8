using Granary.Api.Metrics;
using Granary.Hosting;
using Granary.Hosting.Memory;
using Granary.Hosting.NamedStores;
using Granary.Protos.Admin;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Capacity;

/// <summary>When a server pauses to release memory.</summary>
public sealed class MemoryReturnTests
{
    private const long KiB = 1 << 10;
    private const long MiB = 1 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_releases_the_garbage_of_its_start_once_before_it_has_clients() =>
        Assert.Equal([0], await SecondsOfReleases(new Heap(MiB) { CommittedBytes = 30 * MiB }));

    [Fact]
    public async Task A_server_under_light_load_releases_the_garbage_of_a_burst() =>
        Assert.Equal([10], await SecondsOfReleases(new Heap(MiB) { CommittedBytes = 200 * MiB }));

    [Fact]
    public async Task A_busy_server_does_not_pause() =>
        Assert.Empty(await SecondsOfReleases(new Heap(10 * MiB) { CommittedBytes = 200 * MiB }));

    [Fact]
    public async Task A_server_that_is_too_slow_to_allocate_much_does_not_pause_while_clients_wait() =>
        Assert.Empty(await SecondsOfReleases(new Heap(50 * KiB) { CommittedBytes = 200 * MiB, HasWaitingClients = true }));

    [Fact]
    public async Task A_client_waits_during_a_short_call_to_any_store()
    {
        var peer = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await InProcessServer.Start(Cancellation, options => options with
        {
            Engine = Engine.Raft,
            ListenPeerUrls = [ListenUrl.Parse(peer)],
        });
        var store = new StoreCreateRequest { Name = "a", Settings = new StoreSettings { Port = LoopbackPorts.Take() } };
        await new StoreAdmin.StoreAdminClient(server.Channel).StoreCreateAsync(store, cancellationToken: Cancellation);
        var named = server.Services.GetRequiredService<NamedStoreSet>();
        await Eventually.Holds("the store is open", () => Task.FromResult(named.Calls.Any()), Generous, Cancellation);
        var heap = ActivatorUtilities.CreateInstance<ServerHeap>(server.Services);

        foreach (var calls in named.Calls.Append(server.Services.GetRequiredService<RpcMetrics>()))
        {
            calls.CountStart("/etcdserverpb.Watch/Watch", clientVersion: null);
            calls.CountStart("/v3lockpb.Lock/Lock", clientVersion: null);
            Assert.False(heap.HasWaitingClients);

            var puts = calls.CountStart("/etcdserverpb.KV/Put", clientVersion: null)!;
            Assert.True(heap.HasWaitingClients);

            puts.CountHandled(StatusCode.Cancelled);
            Assert.False(heap.HasWaitingClients);
        }
    }

    [Fact]
    public async Task The_heap_of_a_program_that_embeds_the_server_is_never_compacted()
    {
        await using var host = await MemoryHost.Start(configure: null);

        Assert.Null(host.Services.GetService<IServerHeap>());
    }

    private static async Task<List<double>> SecondsOfReleases(Heap heap)
    {
        using var service = new MemoryReturn(heap, heap.Clock);
        await service.StartAsync(Cancellation);
        await heap.Clock.Ended.WaitAsync(Generous, Cancellation);
        await service.StopAsync(Cancellation);
        return heap.Releases;
    }

    private sealed class Heap(long bytesPerSecond) : IServerHeap
    {
        public OneMinute Clock { get; } = new();

        public List<double> Releases { get; } = [];

        public long AllocatedBytes => (long)(bytesPerSecond * Clock.Seconds);

        public long CommittedBytes { get; set; }

        public bool HasWaitingClients { get; init; }

        public void Release()
        {
            Releases.Add(Clock.Seconds);
            CommittedBytes = 20 * MiB;
        }
    }

    // Ends each delay immediately, until a virtual minute has passed.
    private sealed class OneMinute : TimeProvider
    {
        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public double Seconds { get; private set; }

        public Task Ended => _ended.Task;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Seconds += dueTime.TotalSeconds;
            if (Seconds > 60)
            {
                _ended.SetResult();
            }

            return base.CreateTimer(callback, state, Ended.IsCompleted ? Timeout.InfiniteTimeSpan : TimeSpan.Zero, period);
        }
    }
}
