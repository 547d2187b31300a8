using Granary.Storage.Scans;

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
    public async Task A_long_scan_has_a_long_time_slice_and_the_threads_that_it_starts_do_not()
    {
        const string Statistics = "/proc/thread-self/sched";
        var usual = Slice();
        var hasSlices = usual is not null && Environment.OSVersion.Version >= new Version(6, 12);

        Assert.Equal(hasSlices ? "20000000" : usual, await ScanThreads.Ranges.Run(Slice, Cancellation));
        Assert.Equal(usual, await ScanThreads.Ranges.Run(SliceOfNewThread, Cancellation));

        static string? Slice() => File.Exists(Statistics)
            ? File.ReadLines(Statistics).FirstOrDefault(static line => line.StartsWith("se.slice", StringComparison.Ordinal))?.Split()[^1]
            : null;

        static string? SliceOfNewThread()
        {
            string? slice = null;
            var thread = new Thread(() => slice = Slice());
            thread.Start();
            thread.Join();
            return slice;
        }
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
