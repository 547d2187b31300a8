using System.Diagnostics;
using Granary.Storage.Scans;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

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
    public async Task Only_a_long_scan_yields_while_it_moves_a_cursor()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = new RocksStore(new RocksStoreOptions { Directory = place.StoreDirectory });
        using (var batch = store.CreateBatch())
        {
            Enumerable.Range(0, 100).ToList().ForEach(i => batch.Put(Family.Leases, [(byte)i], "value"u8));
            store.Write(batch);
        }

        Assert.True(await ScanThreads.Ranges.Run(Yields, Cancellation));
        Assert.False(await ScanThreads.Steps.Run(Yields, Cancellation));
        Assert.False(Yields());

        bool Yields()
        {
            var end = ScanQuantum.End;
            using var snapshot = store.Snapshot();
            using var cursor = snapshot.ScanOnce(Family.Leases);
            while (cursor.MoveNext())
            {
                SpinWait.SpinUntil(() => Stopwatch.GetTimestamp() > end);
            }

            return ScanQuantum.End > end;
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
