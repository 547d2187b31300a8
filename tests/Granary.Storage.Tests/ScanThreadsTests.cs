using Granary.Storage.Scans;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Storage.Tests;

public sealed class ScanThreadsTests
{
    private readonly ScanThreads _threads = new("test", ReadMode.Scan) { IdleTimeout = TimeSpan.FromMilliseconds(1) };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Scans_beyond_the_limit_wait_and_can_be_canceled()
    {
        using var released = new ManualResetEventSlim();
        using var canceled = new CancellationTokenSource();
        var scans = Enumerable.Range(0, 3 * _threads.MaximumConcurrencyLevel).Select(_ => _threads.Run(Block, Cancellation)).ToList();
        var last = _threads.Run(Block, canceled.Token);

        await canceled.CancelAsync();
        var wasCanceled = last.IsCanceled;
        released.Set();

        Assert.True(wasCanceled);
        Assert.InRange((await Task.WhenAll(scans)).Distinct().Count(), 1, _threads.MaximumConcurrencyLevel);

        Thread Block()
        {
            released.Wait(Cancellation);
            return Thread.CurrentThread;
        }
    }

    [Fact]
    public async Task Only_long_scans_have_a_quantum()
    {
        Assert.NotNull(await ScanThreads.Ranges.Run(static () => ScanQuantum.Current, Cancellation));
        Assert.Null(await ScanThreads.Steps.Run(static () => ScanQuantum.Current, Cancellation));
    }

    [Fact]
    public void A_scan_yields_after_each_quantum_unless_the_thread_pool_has_recently_had_a_backlog()
    {
        var time = new FakeTimeProvider();
        var backlog = 0;
        var quantum = new ScanQuantum(time, () => backlog, occupyAllCpus: static () => true);
        quantum.Start();
        Assert.False(YieldsAfter(0.3));
        Assert.True(YieldsAfter(0.3));
        Assert.False(YieldsAfter(0.3));

        backlog = 100;
        Assert.False(YieldsAfter(1));
        backlog = 0;
        Assert.False(YieldsAfter(50));
        Assert.True(YieldsAfter(1000));

        bool YieldsAfter(double milliseconds)
        {
            time.Advance(TimeSpan.FromMilliseconds(milliseconds));
            return quantum.YieldIfOver();
        }
    }

    [Fact]
    public void A_scan_does_not_yield_while_scans_leave_a_CPU_free()
    {
        var time = new FakeTimeProvider();
        var quantum = new ScanQuantum(time, backlog: static () => 0, occupyAllCpus: static () => false);
        quantum.Start();
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(quantum.YieldIfOver());
    }

    [Fact]
    public async Task An_idle_thread_exits_and_a_later_scan_starts_another()
    {
        for (var i = 0; i <= _threads.MaximumConcurrencyLevel; i++)
        {
            var thread = await _threads.Run(static () => Thread.CurrentThread, Cancellation).WaitAsync(Generous, Cancellation);
            Assert.True(thread.Join(Generous));
        }
    }
}
