using Granary.Storage.Scans;
using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Stores.Rocks;

/// <summary>A snapshot of a RocksDB store. It keeps the database open until it is disposed of.</summary>
/// <param name="store">The store, which the caller has already entered for this view.</param>
/// <param name="snapshot">The native snapshot, which is released on disposal.</param>
/// <param name="upTo">The number of the last write that the snapshot is guaranteed to include.</param>
internal sealed unsafe class RocksView(RocksStore store, nint snapshot, long upTo) : IStoreSnapshot
{
    private readonly nint _options = RocksCursor.OptionsOf(snapshot);
    private bool _disposed;

    // The owner and the open cursors.
    private int _users = 1;

    public nint Handle => snapshot;

    /// <summary>The native read options of the snapshot.</summary>
    public nint Options => _options;

    public long UpTo => upTo;

    /// <summary>The bytes of a native slice, which are valid until it is destroyed.</summary>
    public static ReadOnlySpan<byte> ValueOf(nint slice)
    {
        nuint length;
        var data = Native.rocksdb_pinnableslice_value(slice, &length);
        return new ReadOnlySpan<byte>(data, (int)length);
    }

    public T? Read<TState, T>(Family family, ReadOnlySpan<byte> key, TState state, ValueReader<TState, T> reader)
        where T : class?
    {
        var cache = CacheOf(family);
        if (cache is not null && cache.TryRead(key, upTo, state, reader, out var cached))
        {
            return cached;
        }

        var mode = ReadScope.Mode;
        var slice = Get(family, key, mode == ReadMode.CachedOnly);
        try
        {
            var value = slice == 0 ? [] : ValueOf(slice);
            if (mode == ReadMode.CachedOnly && slice != 0 && value.IsEmpty)
            {
                // Without the disk, RocksDB returns an empty value for a key that may exist. It reports a missing key only if certain.
                throw new ColdReadException();
            }

            if (cache is not null)
            {
                Remember(key, value, mode);
            }

            return slice == 0 ? null : reader(value, state);
        }
        finally
        {
            Native.rocksdb_pinnableslice_destroy(slice);
        }
    }

    /// <summary>Passes a value that the value cache lacked to that cache.</summary>
    public void Remember(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadMode mode)
    {
        if (mode == ReadMode.Bulk)
        {
            return;
        }

        store.Cache!.Remember(key, value, upTo, mayEvict: mode == ReadMode.Lookup);
        if (!value.IsEmpty)
        {
            store.Activity.Signal();
        }
    }

    public void Preload(Family family, ReadOnlySpan<byte> key)
    {
        if (CacheOf(family)?.IsLikelyHere(key) is not true)
        {
            Read(family, key, 0, static (_, _) => string.Empty);
        }
    }

    public IStoreCursor Scan(Family family, ReadOnlySpan<byte> start, byte[]? end) =>
        new RocksCursor(store, this, family, start.ToArray(), end, CursorKind.None);

    public IStoreCursor ScanOnce(Family family, ReadOnlySpan<byte> start = default, byte[]? end = null) =>
        new RocksCursor(store, this, family, start.ToArray(), end, CursorKind.Once);

    public IStoreCursor ScanWithoutBlobs(Family family) =>
        new RocksCursor(store, this, family, [], null, CursorKind.Once | CursorKind.WithoutBlobs);

    public IReadOnlyList<StoreChunk> Chunks(Family family) => store.LiveFiles(family);

    public void Dispose()
    {
        if (!_disposed)
        {
            _disposed = true;
            Release();
        }
    }

    /// <summary>Keeps the snapshot and the database open until <see cref="Release"/>.</summary>
    /// <exception cref="ObjectDisposedException">The store is closed or closing.</exception>
    public RocksView Hold()
    {
        store.Enter();
        Interlocked.Increment(ref _users);
        return this;
    }

    public void Release()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            Native.rocksdb_readoptions_destroy(_options);
            Native.rocksdb_release_snapshot(store.Handle, snapshot);
        }

        store.Leave();
    }

    // Returns a native slice, or 0 if the key does not exist.
    private nint Get(Family family, ReadOnlySpan<byte> key, bool isCachedOnly)
    {
        var options = isCachedOnly ? RocksCursor.OptionsOf(snapshot, isCachedOnly) : _options;
        nint slice;
        byte* error = null;
        fixed (byte* k = key)
        {
            slice = Native.rocksdb_get_pinned_cf(store.Handle, options, store.HandleOf(family), k, (nuint)key.Length, &error);
        }

        if (isCachedOnly)
        {
            Native.rocksdb_readoptions_destroy(options);
        }

        RocksException.ThrowIf(error);
        return slice;
    }

    private ValueCache? CacheOf(Family family) => family == RocksStore.CachedFamily ? store.Cache : null;
}
