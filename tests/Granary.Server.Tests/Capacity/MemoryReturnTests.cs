using System.Diagnostics.Metrics;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Grains.KeyRanges;
using Granary.Hosting.Lifetime;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.Capacity;

/// <summary>When a server pauses to return memory.</summary>
public sealed class MemoryReturnTests
{
    private const long KiB = 1 << 10;
    private const long MiB = 1 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_idle_server_returns_the_garbage_of_its_start_once() =>
        Assert.Equal([2], await SecondsOfReleases(new Heap(50 * KiB) { CommittedBytes = 30 * MiB }));

    [Fact]
    public async Task A_server_under_light_load_does_not_pause_for_the_garbage_of_its_start() =>
        Assert.Empty(await SecondsOfReleases(new Heap(MiB) { CommittedBytes = 30 * MiB }));

    [Fact]
    public async Task A_server_under_light_load_returns_the_garbage_of_a_burst() =>
        Assert.Equal([12], await SecondsOfReleases(new Heap(MiB) { CommittedBytes = 100 * MiB }));

    [Fact]
    public async Task A_busy_server_does_not_pause() =>
        Assert.Empty(await SecondsOfReleases(new Heap(10 * MiB) { CommittedBytes = 100 * MiB }));

    [Fact]
    public async Task A_server_that_is_too_slow_to_allocate_much_does_not_pause_while_clients_wait() =>
        Assert.Empty(await SecondsOfReleases(new Heap(50 * KiB) { CommittedBytes = 100 * MiB, HasWaitingClients = true }));

    [Theory]
    [InlineData("/etcdserverpb.KV/Put", true)]
    [InlineData("/etcdserverpb.Watch/Watch", false)]
    [InlineData("/v3lockpb.Lock/Lock", false)]
    public void A_client_waits_during_a_call_that_should_be_short(string method, bool waits)
    {
        using var services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        var calls = new RpcMetrics(EtcdServices.All, services.GetRequiredService<IMeterFactory>(), withDurations: false);
        var heap = new ServerHeap(new ResponseBudget(MiB, maxReading: 1), calls);

        var counters = calls.CountStart(method, clientVersion: null)!;
        Assert.Equal(waits, heap.HasWaitingClients);

        counters.CountHandled(StatusCode.Cancelled);
        Assert.False(heap.HasWaitingClients);
    }

    private static async Task<List<double>> SecondsOfReleases(Heap heap)
    {
        var lifetime = new ApplicationLifetime(NullLogger<ApplicationLifetime>.Instance);
        using var service = new MemoryReturn(heap, lifetime, heap.Clock);
        await service.StartAsync(Cancellation);
        lifetime.NotifyStarted();
        await heap.Clock.Ended.WaitAsync(Generous, Cancellation);
        await service.StopAsync(Cancellation);
        return heap.Releases;
    }

    private sealed class Heap(long bytesPerSecond) : IServerHeap
    {
        public OneMinute Clock { get; } = new();

        public List<double> Releases { get; } = [];

        // As in a real server, the start allocates some more in the first second.
        public long AllocatedBytes => (long)((bytesPerSecond * Clock.Seconds) + (3 * MiB * Math.Min(Clock.Seconds, 1)));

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
