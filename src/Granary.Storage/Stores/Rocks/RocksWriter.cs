using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Updates the database and its value cache together, and numbers these writes. Not thread-safe.</summary>
/// <param name="database">The native database.</param>
/// <param name="families">The native handles of its families, by their number.</param>
/// <param name="cache">The cache of <see cref="RocksStore.CachedFamily"/>, or null.</param>
internal sealed unsafe class RocksWriter(nint database, nint[] families, ValueCache? cache) : IChangeWriter, IDisposable
{
    // A native batch never shrinks, so it is replaced when it has grown beyond this size.
    private const nuint BytesKept = 8 << 20;

    private readonly nint _options = OptionsWithoutLog();
    private nint _batch = Native.rocksdb_writebatch_create();
    private long _writes;
    private long _largeValueBytes;

    /// <summary>The number of the last write. A snapshot taken after reading it includes that write. Thread-safe.</summary>
    public long Writes => Volatile.Read(ref _writes);

    /// <inheritdoc cref="RocksStore.LargeValueBytes"/>
    public long LargeValueBytes => Interlocked.Read(ref _largeValueBytes);

    /// <summary>The size of all batches so far.</summary>
    public long WrittenBytes { get; private set; }

    private long NextWrite => _writes + 1;

    /// <summary>Writes all of the changes, or none.</summary>
    /// <exception cref="RocksException">The write failed, and nothing was written.</exception>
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
            // The cache now holds values that the database did not receive.
            cache?.Clear(NextWrite);
            throw;
        }
        finally
        {
            Clear();
        }
    }

    /// <summary>Adds a put to the write in progress. The next two methods add deletions to it.</summary>
    public void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (value.Length >= BlobFiles.MinValueBytes)
        {
            Interlocked.Add(ref _largeValueBytes, value.Length);
        }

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

    /// <summary>Frees the memory of the native batch. Call it between writes.</summary>
    public void ReleaseBuffer()
    {
        Native.rocksdb_writebatch_destroy(_batch);
        _batch = Native.rocksdb_writebatch_create();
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
        WrittenBytes += (long)bytes;
        if (bytes > BytesKept)
        {
            ReleaseBuffer();
        }
        else
        {
            Native.rocksdb_writebatch_clear(_batch);
        }
    }
}
