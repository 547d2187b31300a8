using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Owns a store's value cache, block cache and memtable budget, and fits them to its data.</summary>
/// <remarks>
/// All fill up with obsolete entries under writes, so a large fixed capacity would make even a small store use all of it.
/// </remarks>
internal sealed class StoreMemory(RocksStoreOptions options) : IDisposable
{
    // Per byte of current keys and values. A small entry of the value cache has about a third of overhead, and a scan also reads the
    // blocks of overwritten versions.
    private const double ValuesPerLiveByte = 1.5;
    private const double BlocksPerLiveByte = 2;

    // A resize copies the value cache, so it happens only for a change by this factor.
    private const double MinChange = 1.25;

    // With less, a flush would follow almost every drain of the write buffer.
    private const long MinMemtableBytes = 16 << 20;

    private const long MinGarbageBytes = 1 << 20;

    /// <summary>RocksDB's handle of the budget of all memtables, at which it flushes them.</summary>
    public nint Memtables { get; } = Native.rocksdb_write_buffer_manager_create((nuint)options.MemtableBytes, allowsStall: 0);

    public BlockCache Blocks { get; } = options.SharedBlocks ?? new BlockCache(options.BlockCacheBytes);

    public ValueCache? Values { get; } = options.ValueCacheBytes > 0 ? new ValueCache(options.ValueCacheBytes) : null;

    private BlockCache? OwnBlocks => options.SharedBlocks is null ? Blocks : null;

    /// <summary>Sets the budget of the memtables, within its limits.</summary>
    public void FitMemtables(double wantedBytes) => Native.rocksdb_write_buffer_manager_set_buffer_size(
        Memtables, (nuint)Math.Min(Math.Max(wantedBytes, MinMemtableBytes), options.MemtableBytes));

    /// <summary>Returns true if the value cache has grown, and can now hold all the data.</summary>
    public bool FitCaches(double liveBytes, long maxExtraBytes)
    {
        // Only reads fill the block cache, so its capacity costs nothing until it is needed.
        OwnBlocks?.Resize(Capacity(options.BlockCacheBytes, BlocksPerLiveByte));
        if (Values is not { CapacityBytes: var current })
        {
            return false;
        }

        // Writes fill the value cache too, so it grows only once evicted values are read again.
        var wanted = Capacity(options.ValueCacheBytes, ValuesPerLiveByte);
        var hasManyMisses = Values.ReloadedBytes > current / 4;
        if ((hasManyMisses && wanted > current * MinChange) || wanted < current / 2)
        {
            Values.Resize(wanted);
            return wanted > current && wanted >= (long)(liveBytes * ValuesPerLiveByte);
        }

        return false;

        long Capacity(long min, double perLiveByte) => (long)Math.Clamp(liveBytes * perLiveByte, min, min + (maxExtraBytes / 2));
    }

    /// <summary>Releases what the caches hold beyond the needs of the current data. Their capacities stay.</summary>
    public void Trim(double liveBytes)
    {
        OwnBlocks?.Trim(MinGarbageBytes + (long)(liveBytes * BlocksPerLiveByte));
        if (Values is not null && Values.GarbageBytes > Math.Max(MinGarbageBytes, Values.LiveBytes / 2))
        {
            Values.Resize(Values.CapacityBytes);
        }
    }

    public void Dispose()
    {
        Native.rocksdb_write_buffer_manager_destroy(Memtables);
        Values?.Dispose();
        OwnBlocks?.Dispose();
    }
}
