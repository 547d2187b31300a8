namespace Granary.Storage.Stores.Rocks;

// Keeps the store's memory in proportion to its data. One thread may call these methods at a time.
public sealed partial class RocksStore
{
    // Each flush adds files, which RocksDB later merges with the current data. An early one must release enough to be worth that.
    private const long MinEarlyFlushBytes = 2 << 20;
    private const double EarlyFlushPerLiveByte = 0.125;

    // Under heavy writes, the memtables hold what arrives during this many calls of FitMemory.
    private const int MinFitsPerFlush = 2;

    // A store with fewer writes between two calls of FitMemory can afford to flush small memtables.
    private const long LowRateBytes = 2 << 20;
    private const long MinLowRateFlushBytes = 8 << 20;

    private bool _hasLowRate;
    private long _writtenAtFit;
    private long _writtenAtEarlyFlush;

    /// <summary>Fits the memtables to the data and the load, and lets the caches grow or shrink back.</summary>
    /// <param name="liveBytes">The size of the current keys and values.</param>
    /// <param name="maxExtraBytes">The limit on the growth of both caches together.</param>
    /// <returns>Whether <see cref="WarmCache"/> is due.</returns>
    public bool FitMemory(double liveBytes, long maxExtraBytes) => Using(() =>
    {
        // Each few flushes make RocksDB rewrite the current data, so a budget of that size keeps the cost per write level.
        var written = _writer.WrittenBytes;
        var wanted = Math.Max(liveBytes, MinFitsPerFlush * (written - _writtenAtFit));
        _hasLowRate = written - _writtenAtFit is > 0 and < LowRateBytes;
        _writtenAtFit = written;

        // A burst of large values would fill small memtables before the next call.
        _memory.FitMemtables(UsesBlobFiles ? double.MaxValue : wanted);
        return _memory.FitCaches(liveBytes, maxExtraBytes);
    });

    /// <summary>Whether slow, steady writes have left enough data for <see cref="ReleaseMemory"/>. Such a store is never idle.</summary>
    public bool IsReleaseDue(double liveBytes) => _hasLowRate && UnflushedBytes >= Math.Max(MinLowRateFlushBytes, liveBytes);

    /// <summary>Loads the current versions into the free space of the value cache. Slow, but far cheaper than a miss for each.</summary>
    public void WarmCache(CancellationToken cancellationToken)
    {
        byte[]? start = [];
        while (start is not null)
        {
            start = WarmUntilNextWrite(start, cancellationToken);
        }
    }

    /// <summary>Releases the memory that only a busy store needs.</summary>
    /// <param name="liveBytes">The size of the current keys and values.</param>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    public void ReleaseMemory(double liveBytes)
    {
        var written = Using(() =>
        {
            _memory.Trim(liveBytes);
            using var writing = _writing.EnterScope();
            _writer.ReleaseBuffer();
            return _writer.WrittenBytes;
        });
        if (Math.Min(written - _writtenAtEarlyFlush, UnflushedBytes) >= Math.Max(MinEarlyFlushBytes, liveBytes * EarlyFlushPerLiveByte))
        {
            _writtenAtEarlyFlush = written;
            Flush();
        }
    }

    // The cache rejects the values of an outdated snapshot. Returns the key at which to resume with a new one; null at the end.
    private byte[]? WarmUntilNextWrite(byte[] start, CancellationToken cancellationToken)
    {
        using var view = SnapshotBetweenWrites();
        using var cursor = view.ScanOnce(CachedFamily, start);
        while (cursor.MoveOn(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (!Cache!.Load(cursor.Key, cursor.Value, view.UpTo, mayEvict: false))
            {
                // Skipping the key guarantees progress.
                return [.. cursor.Key, 0];
            }
        }

        return null;
    }

    private RocksView SnapshotBetweenWrites()
    {
        using var writing = _writing.EnterScope();
        return (RocksView)Snapshot();
    }
}
