using System.Diagnostics;
using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.DistributedLock.Tests;

/// <summary>The guarantees of DistributedLock, against both servers.</summary>
public sealed class LockTests(BothServers servers)
{
    private readonly string _name = $"{servers.NewPrefix()}lock";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task One_has_it_at_a_time_and_each_a_higher_revision(Product product)
    {
        const int Workers = 8;
        const int Turns = 5;
        var inside = 0;
        var turns = 0;
        var revision = 0L;
        await Task.WhenAll(Enumerable.Range(0, Workers).Select(async _ =>
        {
            await using var client = To(product);
            for (var turn = 0; turn < Turns; turn++)
            {
                await using var handle = await new GranaryDistributedLock(_name, client).AcquireAsync(cancellationToken: Cancellation);
                Assert.Equal(1, Interlocked.Increment(ref inside));
                Assert.True(handle.Revision > revision);
                (revision, turns) = (handle.Revision, turns + 1);
                await Task.Yield();
                Interlocked.Decrement(ref inside);
            }
        }));
        Assert.Equal(Workers * Turns, turns);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_contender_that_times_out_leaves_the_queue(Product product)
    {
        await using var client = To(product);
        var provider = new GranaryDistributedSynchronizationProvider(client, TimeSpan.FromMinutes(10));
        await using (var held = await provider.CreateLock(_name).TryAcquireAsync(cancellationToken: Cancellation))
        {
            Assert.NotNull(held);
            Assert.Null(await provider.CreateLock(_name).TryAcquireAsync(cancellationToken: Cancellation));
            var start = Stopwatch.GetTimestamp();
            Assert.Null(await provider.CreateLock(_name).TryAcquireAsync(TimeSpan.FromMilliseconds(300), Cancellation));
            Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.FromMilliseconds(250), Generous);
            await Assert.ThrowsAsync<TimeoutException>(
                async () => await provider.CreateLock(_name).AcquireAsync(TimeSpan.FromMilliseconds(300), Cancellation));
            using var leaving = new CancellationTokenSource(TimeSpan.FromMilliseconds(300));
            await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await provider.CreateLock(_name).AcquireAsync(cancellationToken: leaving.Token));
            await Eventually.Holds(
                "they have left the queue, long before their leases end",
                async () => (await client.RangeAsync(KeyRange.Prefix($"{_name}/"), cancellationToken: Cancellation)).Count == 1,
                Generous,
                Cancellation);
        }

        await using var next = await provider.CreateLock(_name).TryAcquireAsync(cancellationToken: Cancellation);
        Assert.NotNull(next);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            async () => await provider.CreateLock(_name).TryAcquireAsync(TimeSpan.FromSeconds(-2), Cancellation));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            async () => await provider.CreateLock(_name).TryAcquireAsync(TimeSpan.FromDays(60), Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task It_is_the_lock_of_the_client_too(Product product)
    {
        await using var client = To(product);
        ValueTask<GranaryDistributedLockHandle> waiting;
        await using (await client.LockAsync(_name, cancellationToken: Cancellation))
        {
            waiting = new GranaryDistributedLock(_name, client).AcquireAsync(Generous, Cancellation);
            await Eventually.Holds(
                "it waits",
                async () => (await client.RangeAsync(KeyRange.Prefix($"{_name}/"), cancellationToken: Cancellation)).Count == 2,
                Generous,
                Cancellation);
            Assert.False(waiting.IsCompleted);
        }

        await using var handle = await waiting;
        Assert.NotNull(await client.GetAsync(handle.Key, Cancellation));
        Assert.Null(await client.TryLockAsync(_name, cancellationToken: Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Its_holder_is_notified_of_a_loss_but_not_of_a_release(Product product)
    {
        await using var client = To(product);
        var kept = await new GranaryDistributedLock($"{_name}-kept", client).AcquireAsync(cancellationToken: Cancellation);
        var isTold = false;
        using var telling = kept.HandleLostToken.Register(() => isTold = true);
        await kept.DisposeAsync();
        await kept.DisposeAsync();
        Assert.False(isTold);

        await using var lost = await new GranaryDistributedLock(_name, client, TimeSpan.FromSeconds(10))
            .AcquireAsync(cancellationToken: Cancellation);
        Assert.False(lost.HandleLostToken.IsCancellationRequested);
        await client.RevokeLeaseAsync((await client.GetAsync(lost.Key, Cancellation))!.LeaseId, Cancellation);
        await Eventually.Holds(
            "it is notified", () => Task.FromResult(lost.HandleLostToken.IsCancellationRequested), Generous, Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_lost_lock_can_be_released_by_the_code_that_observes_the_loss(Product product)
    {
        await using var client = To(product);
        var isOver = Task.Run(
            async () =>
            {
                using var handle = new GranaryDistributedLock(_name, client).Acquire(cancellationToken: Cancellation);
                await client.RevokeLeaseAsync((await client.GetAsync(handle.Key, Cancellation))!.LeaseId, Cancellation);
                await Task.Delay(Timeout.Infinite, handle.HandleLostToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            },
            Cancellation);
        await isOver.WaitAsync(Generous, Cancellation);
        await using var next = await new GranaryDistributedLock(_name, client).AcquireAsync(Generous, Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task An_application_has_it_by_its_provider_also_without_await(Product product)
    {
        await using var services = new ServiceCollection()
            .AddGranaryClient(options => options.Endpoints.Add(servers.Of(product).Address))
            .AddGranaryDistributedLocks(TimeSpan.FromSeconds(5))
            .BuildServiceProvider();
        var provider = services.GetRequiredService<IDistributedLockProvider>();
        Assert.Equal(_name, provider.CreateLock(_name).Name);
        await Task.Run(
            () =>
            {
                using (provider.AcquireLock(_name, Generous, Cancellation))
                {
                    Assert.Null(provider.TryAcquireLock(_name, cancellationToken: Cancellation));
                    Assert.Throws<TimeoutException>(() => provider.AcquireLock(_name, TimeSpan.FromMilliseconds(100), Cancellation));
                }

                using var again = provider.TryAcquireLock(_name, cancellationToken: Cancellation);
                Assert.NotNull(again);
            },
            Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_free_lock_is_acquired_however_short_the_timeout(Product product)
    {
        await using var client = To(product);
        var one = new GranaryDistributedLock(_name, client);
        await using var handle = await one.AcquireAsync(TimeSpan.FromMilliseconds(2), Cancellation);
        Assert.Null(await one.TryAcquireAsync(TimeSpan.FromMilliseconds(2), Cancellation));
    }

    [Theory]
    [InlineData(-2)]
    [InlineData(int.MaxValue)]
    public async Task An_invalid_timeout_throws_synchronously(int seconds)
    {
        await using var client = To(Product.Granary);
        var timeout = TimeSpan.FromSeconds(seconds);
        var one = (IDistributedLock)new GranaryDistributedLock(_name, client);
        Assert.Throws<ArgumentOutOfRangeException>(() => { _ = one.AcquireAsync(timeout, Cancellation).AsTask(); });
        Assert.Throws<ArgumentOutOfRangeException>(() => { _ = one.TryAcquireAsync(timeout, Cancellation).AsTask(); });
        Assert.Throws<ArgumentOutOfRangeException>(() => one.TryAcquire(timeout, Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd, true)]
    [InlineData(Product.Etcd, false)]
    [InlineData(Product.Granary, true)]
    [InlineData(Product.Granary, false)]
    public async Task A_deleted_key_and_a_revoked_lease_are_signaled_before_the_next_renewal(Product product, bool revokes)
    {
        await using var client = To(product);
        var handle = await new GranaryDistributedLock(_name, client, timeToLive: TimeSpan.FromHours(1))
            .AcquireAsync(cancellationToken: Cancellation);
        var lost = handle.HandleLostToken;
        await (revokes ? client.RevokeLeaseAsync(
            (await client.GetAsync(handle.Key, Cancellation))!.LeaseId,
            Cancellation) : (Task)client.DeleteAsync(handle.Key, cancellationToken: Cancellation));
        await Eventually.Holds("the loss is signaled", () => Task.FromResult(lost.IsCancellationRequested), Generous, Cancellation);

        await handle.DisposeAsync();
        Assert.Throws<ObjectDisposedException>(() => handle.HandleLostToken);
    }

    [Fact]
    public async Task An_abandoned_handle_releases_its_lock_when_it_is_collected()
    {
        await using var client = To(Product.Granary);
        var one = new GranaryDistributedLock(_name, client, timeToLive: TimeSpan.FromHours(1));
        var lost = await Task.Run(() => one.Acquire(cancellationToken: Cancellation).HandleLostToken, Cancellation);
        await Eventually.Holds(
            "the handle is finalized",
            () =>
            {
                GC.Collect();
                return Task.FromResult(lost.IsCancellationRequested);
            },
            Generous,
            Cancellation);
        await using var next = await one.AcquireAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task A_handle_can_be_disposed_of_in_the_callback_of_its_loss()
    {
        await using var client = To(Product.Granary);
        var handle = await new GranaryDistributedLock(_name, client).AcquireAsync(cancellationToken: Cancellation);
        var disposed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        handle.HandleLostToken.Register(() =>
        {
            handle.Dispose();
            disposed.SetResult();
        });
        await client.DeleteAsync(handle.Key, cancellationToken: Cancellation);
        await disposed.Task.WaitAsync(Generous, Cancellation);
        Assert.Throws<LeaseLostException>(handle.ThrowIfLost);
    }

    [Fact]
    public async Task An_outage_is_an_error_and_not_another_holder()
    {
        await using var proxy = TcpProxy.To(servers.Of(Product.Granary));
        proxy.Set(TcpProxy.Wire.Cut);
        await using var client = new GranaryClient($"http://{proxy.Endpoint}");
        var acquiring = new GranaryDistributedLock(_name, client).TryAcquireAsync(TimeSpan.FromSeconds(1), Cancellation).AsTask();
        Assert.Contains(_name, (await Assert.ThrowsAsync<GranaryException>(() => acquiring)).Message, StringComparison.Ordinal);
    }

    private GranaryClient To(Product product) => new(servers.Of(product).Address);
}
