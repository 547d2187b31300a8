using System.Collections.Immutable;
using Granary.Api;
using Granary.Log.Segments;
using Granary.Platform;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Data;

/// <summary>
/// Owns the budget of the data directory's disk, which it measures with a delay of some milliseconds. Three amounts are reserved, so that
/// the store always has space for what is in the log: the log's own reserve, the size of the next flush, and, for all writes except
/// deletions, the space to delete the existing data and rewrite the files without it.
/// </summary>
/// <remarks>
/// A garbage collection borrows from the third amount for a few seconds. Writes continue meanwhile. The logs that are retained for lagging
/// members get half of what nothing else needs, and are released before any other use of the disk is refused. The snapshots that are sent
/// to those members may pin as much.
/// </remarks>
internal sealed partial class DiskSpace(string directory, TimeProvider time, ILogger logger) : IDiskBudget
{
    // More than one RocksDB compaction rewrites. It needs that space before the old files are deleted.
    private const long MaxRewriteBytes = 512L << 20;

    // With named stores, the process has this many threads for RocksDB's compactions.
    private const int SharedCompactions = RocksStoreOptions.SharedBackgroundJobs * 3 / 4;

    // Several temporary files grow concurrently, each by less than 1 MiB between checks.
    private const long TemporaryMarginBytes = 32L << 20;

    private ImmutableDictionary<IStore, Func<long>> _stores = ImmutableDictionary<IStore, Func<long>>.Empty;
    private ImmutableList<IRetainedLog> _retainedLogs = [];
    private long _measuredAt = long.MinValue;
    private volatile DiskCapacity _space = DiskCapacity.Writes;
    private volatile bool _hasSpaceForPinnedHistory = true;

    /// <summary>Measures the disk.</summary>
    public Func<string, long> FreeBytes { get; init; } = DiskLogFiles.FreeBytes;

    public long TotalBytes => SystemFiles.Space(directory).TotalBytes;

    /// <summary>The free space, with the reserve and with what the retained logs would release.</summary>
    public long AvailableBytes => FreeBytes(directory) + RetainedBytes;

    /// <summary>The free space after the next flush, with the reserve.</summary>
    public long UnusedBytes => FreeBytes(directory) - UnflushedBytes;

    public long UnneededBytes => UnneededWith(RetainedBytes + BorrowedBytes);

    /// <summary>Reserves space for a store, until it is removed.</summary>
    /// <param name="borrowedBytes">Returns the space that its garbage collection is using.</param>
    public void Add(IStore store, Func<long> borrowedBytes) => ImmutableInterlocked.TryAdd(ref _stores, store, borrowedBytes);

    public void Remove(IStore store) => ImmutableInterlocked.TryRemove(ref _stores, store, out _);

    public void Add(IRetainedLog log) => ImmutableInterlocked.Update(ref _retainedLogs, logs => logs.Add(log));

    public void Remove(IRetainedLog log) => ImmutableInterlocked.Update(ref _retainedLogs, logs => logs.Remove(log));

    // The other half lets the stores grow without a release, which would discard the whole log.
    public long AllowanceOf(IRetainedLog log)
    {
        var (own, all) = (log.SizeBytes, RetainedBytes);
        return Math.Max(0, (UnneededWith(all) / 2) - (all - own));
    }

    // A member that needs a snapshot applies nothing, so the transfer may use all but the log's reserve.
    public long ShortfallForSnapshot(long bytes)
    {
        long Shortfall() => Math.Max(0, bytes + SegmentLogOptions.ReservedDiskBytes - FreeBytes(directory));
        var shortfall = Shortfall();
        return shortfall > 0 && ReleaseRetainedLogs() ? Shortfall() : shortfall;
    }

    // Every write checks the space, so the measurement is cached. It queries each store, so with more of them it is cached for longer.
    private TimeSpan MaxAge => TimeSpan.FromMilliseconds(8 + (2 * Math.Max(1, _stores.Count)));

    public DiskCapacity Capacity()
    {
        var now = time.GetTimestamp();
        var measured = Interlocked.Read(ref _measuredAt);
        if ((measured == long.MinValue || time.GetElapsedTime(measured, now) > MaxAge)
            && Interlocked.CompareExchange(ref _measuredAt, now, measured) == measured)
        {
            var (before, space) = (_space, Measure());
            _space = space;
            if (space != before)
            {
                LogChange(space);
            }
        }

        return _space;
    }

    /// <summary>Whether a temporary file may grow without causing writes to be rejected.</summary>
    public bool HasSpaceForTemporary() => Provide(spare => CanRewrite(spare - TemporaryMarginBytes));

    /// <summary>Whether compacted history may stay for lagging watchers.</summary>
    /// <remarks>It requires twice the reserve for rewrites, so that writes continue while the history is removed.</remarks>
    public bool HasSpaceForPinnedHistory() => Capacity() == DiskCapacity.Writes && _hasSpaceForPinnedHistory;

    /// <summary>Whether another store may open without causing writes to be rejected. The second one raises the reserve.</summary>
    public bool HasSpaceForAnotherStore() => Provide(spare => CanRewrite(spare - TemporaryMarginBytes, addedStores: 1));

    /// <summary>Measures what the files of other stores may take, and by how much their data can raise the reserve.</summary>
    public (long SpareBytes, long ReserveGrowthBytes) Headroom()
    {
        const long MaxReserveBytes = SharedCompactions * MaxRewriteBytes;
        var reserve = Math.Min(StoredBytes, MaxReserveBytes);
        return (SpareBytes + RetainedBytes - TemporaryMarginBytes - reserve, MaxReserveBytes - reserve);
    }

    /// <summary>Whether the store may write so many bytes before it deletes the files that they replace.</summary>
    public bool HasSpaceToRewrite(long bytes) => Provide(spare => spare >= bytes);

    /// <summary>Measures what takes the disk's space. Returns null if the disk cannot be read.</summary>
    public DiskUsage? Usage()
    {
        try
        {
            // A store may have deleted a file since it was listed.
            var files = new DirectoryInfo(directory).EnumerateFiles("*", new EnumerationOptions { RecurseSubdirectories = true });
            var fileBytes = files.Sum(static file => file.Exists ? file.Length : 0);
            var storeBytes = Math.Min(StoredBytes, fileBytes);
            var reserveBytes = SegmentLogOptions.ReservedDiskBytes + UnflushedBytes + RewriteReserveBytes;
            return new DiskUsage(TotalBytes, storeBytes, fileBytes - storeBytes, RetainedBytes, FreeBytes(directory), reserveBytes);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    // The free space beyond the reserve for the log and for flushes.
    private long SpareBytes => UnusedBytes - SegmentLogOptions.ReservedDiskBytes;

    private long UnflushedBytes => Sum(static store => store.Key.UnflushedBytes);

    private long StoredBytes => Sum(static store => store.Key.SizeBytes);

    private long RetainedBytes => _retainedLogs.IsEmpty ? 0 : _retainedLogs.Sum(static log => log.SizeBytes);

    private long RewriteReserveBytes => Math.Min(StoredBytes, MaxRewriteReserveBytes(addedStores: 0));

    private long BorrowedBytes => Sum(static store => store.Value());

    private long UnneededWith(long releasableBytes) => SpareBytes + releasableBytes - TemporaryMarginBytes - RewriteReserveBytes;

    private long Sum(Func<KeyValuePair<IStore, Func<long>>, long> measure)
    {
        var sum = 0L;
        foreach (var store in _stores)
        {
            try
            {
                sum += measure(store);
            }
            catch (ObjectDisposedException)
            {
                // That store has just closed, which must not fail the write of another.
            }
        }

        return sum;
    }

    // The store's size is queried only when it matters.
    private bool CanRewrite(long spareBytes, int addedStores = 0) =>
        spareBytes >= MaxRewriteReserveBytes(addedStores) || spareBytes >= StoredBytes;

    private long MaxRewriteReserveBytes(int addedStores) => (_stores.Count + addedStores > 1 ? SharedCompactions : 1) * MaxRewriteBytes;

    // Releases the retained logs only if their space is both needed and sufficient.
    private bool Provide(Func<long, bool> isEnough)
    {
        var spare = SpareBytes;
        return isEnough(spare) || (isEnough(spare + RetainedBytes) && ReleaseRetainedLogs());
    }

    // Returns whether there were any.
    private bool ReleaseRetainedLogs()
    {
        var logs = _retainedLogs.Where(static log => log.SizeBytes > 0).ToList();
        logs.ForEach(static log => log.Release());
        if (logs.Count > 0)
        {
            Log.Released(logger, directory);
        }

        return logs.Count > 0;
    }

    private DiskCapacity Measure()
    {
        // A collection may start or end while the disk is measured.
        var borrowedBefore = BorrowedBytes;
        var spare = SpareBytes;
        if (!CanRewrite(spare + borrowedBefore) || spare < 0)
        {
            // The space is measured again in any case, because a log may have just shrunk by itself.
            ReleaseRetainedLogs();
            spare = SpareBytes;
        }

        _hasSpaceForPinnedHistory = CanRewrite((spare + RetainedBytes) / 2);
        if (spare < 0)
        {
            return DiskCapacity.Compactions;
        }

        // A collection keeps the capacity that it has started with, but adds none.
        var borrowed = _space == DiskCapacity.Writes ? Math.Max(borrowedBefore, BorrowedBytes) : 0;
        return CanRewrite(spare + borrowed) ? DiskCapacity.Writes : DiskCapacity.Deletions;
    }

    private void LogChange(DiskCapacity space)
    {
        if (space.NoSpaceReason() is { } shortage)
        {
            Log.Short(logger, directory, shortage);
        }
        else
        {
            Log.Enough(logger, directory);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "The disk of {Directory} has free space again; all writes are accepted.")]
        public static partial void Enough(ILogger logger, string directory);

        [LoggerMessage(2, LogLevel.Warning, "Writes that need more space in {Directory} are rejected. {Shortage}")]
        public static partial void Short(ILogger logger, string directory, string shortage);

        [LoggerMessage(
            3,
            LogLevel.Information,
            "The space in {Directory} is needed, so the log that was kept for a lagging member is discarded. It will need a snapshot.")]
        public static partial void Released(ILogger logger, string directory);
    }
}
