using Granary.Platform;
using Granary.Storage.Scans;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;

namespace Granary.Storage.Replicas;

/// <summary>
/// Keeps a store's memory in proportion to its data while it is busy, and releases memory once it is idle. It then has no timer until the
/// store is active again.
/// </summary>
public sealed class MemoryUpkeep : IDisposable
{
    private const int IntervalsUntilIdle = 5;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Replica _replica;
    private readonly WriteBufferStore _buffer;
    private readonly RocksStore _store;
    private readonly long _maxExtraBytes;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _running;

    /// <param name="replica">The replica, which knows the size of the data.</param>
    /// <param name="buffer">Its write buffer.</param>
    /// <param name="store">The store behind that buffer.</param>
    /// <param name="maxExtraBytes">The limit on the growth of the caches beyond their configured sizes.</param>
    /// <param name="time">The source of the timer.</param>
    public MemoryUpkeep(Replica replica, WriteBufferStore buffer, RocksStore store, long maxExtraBytes, TimeProvider time)
    {
        _replica = replica;
        _buffer = buffer;
        _store = store;
        _maxExtraBytes = maxExtraBytes;
        _running = Run(time, _stopping.Token);
    }

    public void Dispose()
    {
        if (!_stopping.IsCancellationRequested)
        {
            _stopping.Cancel();
            _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
            _stopping.Dispose();
        }
    }

    private async Task Run(TimeProvider time, CancellationToken stopping)
    {
        var quietIntervals = 0;
        while (true)
        {
            var activity = _store.Activity.Next();
            await Task.Delay(Interval, time, stopping).ConfigureAwait(false);
            if (!_replica.Sizes.IsComplete)
            {
                continue;
            }

            // A snapshot can occupy all threads for bulk scans, so only the warming runs there.
            var needsWarming = false;
            await TryRun(ScanThreads.Steps, () => needsWarming = Fit(), stopping).ConfigureAwait(false);
            if (needsWarming)
            {
                await TryRun(ScanThreads.Bulk, () => _store.WarmCache(stopping), stopping).ConfigureAwait(false);
            }

            quietIntervals = activity.IsCompleted ? 0 : quietIntervals + 1;
            if (quietIntervals == IntervalsUntilIdle)
            {
                // A release that flushes is itself activity. The next one returns the memory of the RocksDB compactions that follow.
                await TryRun(ScanThreads.Steps, Release, stopping).ConfigureAwait(false);
                await activity.WaitAsync(stopping).ConfigureAwait(false);
                quietIntervals = 0;
            }
        }
    }

    private static async Task TryRun(ScanThreads threads, Action work, CancellationToken stopping)
    {
        try
        {
            await threads.Run(work, stopping).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is IOException or RocksException or OutOfMemoryException)
        {
            // The memory keeps its size. Requests report a full or damaged store.
        }
    }

    private bool Fit()
    {
        var liveBytes = _replica.Sizes.LiveBytes;
        var needsWarming = _store.FitMemory(liveBytes, _maxExtraBytes);
        if (_store.IsReleaseDue(liveBytes))
        {
            _store.ReleaseMemory(liveBytes);
        }

        return needsWarming;
    }

    private void Release()
    {
        _buffer.Shrink();
        _replica.Refresh();
        _store.ReleaseMemory(_replica.Sizes.LiveBytes);
        NativeHeap.Trim();
    }
}
