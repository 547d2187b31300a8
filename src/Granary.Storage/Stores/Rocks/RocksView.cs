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

    public T? Read<TState, T>(Family family, ReadOnlySpan<byte> key, TState state, ValueReader<TState, T> reader)
        where T : class?
    {
        var cache = CacheOf(family);
        if (cache is not null && cache.TryRead(key, upTo, state, reader, out var cached))
        {
            return cached;
        }

        nint pinned;
        byte* error = null;
        fixed (byte* k = key)
        {
            pinned = Native.rocksdb_get_pinned_cf(store.Handle, _options, store.HandleOf(family), k, (nuint)key.Length, &error);
        }

        RocksException.ThrowIf(error);
        if (pinned == 0)
        {
            cache?.Remember(key, [], upTo);
            return null;
        }

        try
        {
            nuint length;
            var data = Native.rocksdb_pinnableslice_value(pinned, &length);
            var value = new ReadOnlySpan<byte>(data, (int)length);
            cache?.Remember(key, value, upTo);
            return reader(value, state);
        }
        finally
        {
            Native.rocksdb_pinnableslice_destroy(pinned);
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
        new RocksCursor(store, this, family, start.ToArray(), end, once: false);

    public IStoreCursor ScanOnce(Family family, ReadOnlySpan<byte> start = default, byte[]? end = null) =>
        new RocksCursor(store, this, family, start.ToArray(), end, once: true);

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

    private ValueCache? CacheOf(Family family) => family == RocksStore.CachedFamily ? store.Cache : null;
}
