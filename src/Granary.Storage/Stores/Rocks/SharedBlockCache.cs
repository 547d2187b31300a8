namespace Granary.Storage.Stores.Rocks;

/// <summary>One block cache for several stores. Its memory is freed when it and all of them are closed.</summary>
public sealed class SharedBlockCache(long capacityBytes) : IDisposable
{
    internal nint Handle { get; } = Native.rocksdb_cache_create_lru((nuint)capacityBytes);

    public void Dispose() => Native.rocksdb_cache_destroy(Handle);
}
