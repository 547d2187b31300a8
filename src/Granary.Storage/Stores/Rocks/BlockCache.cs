using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Stores.Rocks;

/// <summary>The block cache of one or several stores. Its memory is freed when it and all of them are closed.</summary>
public sealed class BlockCache : IDisposable
{
    private readonly Lock _gate = new();
    private long _capacityBytes;
    private long _versionBytes;

    public BlockCache(long capacityBytes, TimeProvider? time = null)
    {
        _capacityBytes = capacityBytes;
        Handle = Native.rocksdb_cache_create_lru((nuint)capacityBytes);
        Versions = new VersionCache(() => Volatile.Read(ref _capacityBytes) / 4 * 3, Charge, time ?? TimeProvider.System);
    }

    internal nint Handle { get; }

    /// <summary>Takes up to three quarters of the capacity while watchers catch up.</summary>
    internal VersionCache Versions { get; }

    /// <summary>The capacity that is left for blocks.</summary>
    internal long BlockBytes => Math.Max(_capacityBytes / 4, _capacityBytes - _versionBytes);

    public void Dispose()
    {
        Versions.Dispose();
        Native.rocksdb_cache_destroy(Handle);
    }

    internal void Resize(long capacityBytes)
    {
        lock (_gate)
        {
            _capacityBytes = capacityBytes;
            SetNativeCapacity(BlockBytes);
        }
    }

    /// <summary>Evicts the blocks beyond a size. The capacity stays.</summary>
    internal void Trim(long bytes)
    {
        lock (_gate)
        {
            SetNativeCapacity(Math.Min(bytes, BlockBytes));
            SetNativeCapacity(BlockBytes);
        }
    }

    private void Charge(long versionBytes)
    {
        lock (_gate)
        {
            _versionBytes = versionBytes;
            SetNativeCapacity(BlockBytes);
        }
    }

    private void SetNativeCapacity(long bytes) => Native.rocksdb_cache_set_capacity(Handle, (nuint)bytes);
}
