namespace Granary.Storage.Stores.Rocks;

/// <summary>Changes the database and the cache in front of it together, and numbers these writes. For one thread at a time.</summary>
/// <param name="database">The native database.</param>
/// <param name="families">The native handles of its families, by their number.</param>
/// <param name="cache">Of <see cref="RocksStore.CachedFamily"/>, or null.</param>
internal sealed unsafe class RocksWriter(nint database, nint[] families, ValueCache? cache) : IDisposable
{
    // The native batch keeps the memory that it has once had, so one that was larger is replaced.
    private const nuint BytesKept = 8 << 20;

    private readonly nint _options = OptionsWithoutLog();
    private nint _batch = Native.rocksdb_writebatch_create();
    private long _writes;

    /// <summary>The number of the last write. Snapshots have it from when it can be read here. For any thread.</summary>
    public long Writes => Volatile.Read(ref _writes);

    private long NextWrite => _writes + 1;

    /// <summary>Writes all of the changes, or none.</summary>
    /// <exception cref="RocksException">None.</exception>
    public void Write(IOrderedChanges changes)
    {
        try
        {
            changes.AddTo(this);
            byte* error = null;
            Native.rocksdb_write(database, _options, _batch, &error);
            RocksException.ThrowIf(error);
            Volatile.Write(ref _writes, NextWrite);
        }
        catch
        {
            // The cache has what the database has not.
            cache?.Clear(NextWrite);
            throw;
        }
        finally
        {
            Clear();
        }
    }

    /// <summary>Tells that a key is among the next ones to be added.</summary>
    public void Prefetch(Family family, ReadOnlySpan<byte> key) => CacheOf(family)?.Prefetch(key);

    /// <summary>Adds to the write that is under way, as the next two do.</summary>
    public void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        CacheOf(family)?.Put(key, value, NextWrite);
        fixed (byte* k = key, v = value)
        {
            Native.rocksdb_writebatch_put_cf(_batch, families[(int)family], k, (nuint)key.Length, v, (nuint)value.Length);
        }
    }

    public void Delete(Family family, ReadOnlySpan<byte> key)
    {
        CacheOf(family)?.Delete(key, NextWrite);
        fixed (byte* k = key)
        {
            Native.rocksdb_writebatch_delete_cf(_batch, families[(int)family], k, (nuint)key.Length);
        }
    }

    public void DeleteRange(Family family, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        CacheOf(family)?.Clear(NextWrite);
        fixed (byte* s = start, e = end)
        {
            Native.rocksdb_writebatch_delete_range_cf(_batch, families[(int)family], s, (nuint)start.Length, e, (nuint)end.Length);
        }
    }

    public void Dispose()
    {
        Native.rocksdb_writebatch_destroy(_batch);
        Native.rocksdb_writeoptions_destroy(_options);
    }

    private static nint OptionsWithoutLog()
    {
        var options = Native.rocksdb_writeoptions_create();
        Native.rocksdb_writeoptions_disable_WAL(options, 1);
        return options;
    }

    private ValueCache? CacheOf(Family family) => family == RocksStore.CachedFamily ? cache : null;

    private void Clear()
    {
        nuint bytes;
        Native.rocksdb_writebatch_data(_batch, &bytes);
        if (bytes > BytesKept)
        {
            Native.rocksdb_writebatch_destroy(_batch);
            _batch = Native.rocksdb_writebatch_create();
        }
        else
        {
            Native.rocksdb_writebatch_clear(_batch);
        }
    }
}
