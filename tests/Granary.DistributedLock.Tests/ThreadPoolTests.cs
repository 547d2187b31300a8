namespace Granary.DistributedLock.Tests;

/// <summary>Locks in an application that blocks the thread pool.</summary>
[Collection(AloneInProcess.Name)]
public sealed class ThreadPoolTests(BothServers servers)
{
    private readonly string _name = $"{servers.NewPrefix()}lock";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_loss_is_signaled_while_no_thread_of_the_pool_is_free()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        var expiring = new GranaryDistributedLock(_name, client, TimeSpan.FromSeconds(3));
        await using var handle = await expiring.AcquireAsync(cancellationToken: Cancellation);
        using var work = CancellationTokenSource.CreateLinkedTokenSource(handle.HandleLostToken);

        // The newest callback runs first.
        handle.HandleLostToken.Register(handle.Dispose);
        var released = new ManualResetEventSlim();
        ThreadPool.GetMinThreads(out var minimum, out _);
        ThreadPool.GetMaxThreads(out var maximum, out var completionPorts);
        var limit = Math.Max(minimum, ThreadPool.ThreadCount);
        Assert.True(ThreadPool.SetMaxThreads(limit, completionPorts));
        try
        {
            for (var blocked = 0; blocked < limit * 2; blocked++)
            {
                ThreadPool.QueueUserWorkItem(_ => released.Wait(CancellationToken.None));
            }

            Assert.True(work.Token.WaitHandle.WaitOne(Generous));
            Assert.Throws<LeaseLostException>(handle.ThrowIfLost);
        }
        finally
        {
            ThreadPool.SetMaxThreads(maximum, completionPorts);
            released.Set();
        }
    }

    [Fact]
    public async Task Many_blocking_callers_all_acquire_and_the_minimum_of_the_pool_is_restored()
    {
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        ThreadPool.GetMinThreads(out var before, out _);
        var locks = Enumerable.Range(0, 150).Select(number => new GranaryDistributedLock($"{_name}{number}", client));
        await Task.WhenAll(locks.Select(static one => Task.Run(() => one.Acquire(Generous, Cancellation).Dispose())));
        ThreadPool.GetMinThreads(out var after, out _);
        Assert.Equal(before, after);
    }
}
