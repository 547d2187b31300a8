using System.Runtime.InteropServices;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Binary;
using Granary.Storage.Scans;

namespace Granary.Storage.Stores.Rocks;

/// <summary>An iterator over a snapshot of one family. It keeps the database open until it is disposed of.</summary>
internal sealed unsafe class RocksCursor : IStoreCursor
{
    // RocksDB's status message when an iterator reaches its limit of skipped entries.
    private const string TooManySkipped = "Result incomplete: Too many internal keys skipped.";

    // For bulk scans.
    private const int ReadaheadBytes = 1 << 20;

    // Each check reads the clock, and a move is cheap.
    private const int MovesPerQuantumCheck = 16;

    // Of RocksDB's enum ReadTier.
    private const int AllTiers = 0;
    private const int CacheTier = 1;

    private readonly RocksStore _store;
    private readonly RocksView _view;
    private readonly Family _family;
    private readonly byte[] _start;

    // RocksDB keeps a pointer to the bound for as long as the iterator lives.
    private readonly GCHandle _end;
    private readonly nint _options;

    // Null if the iterator reads the values in blob files itself, or leaves them out.
    private readonly BlobReader? _blobs;
    private nint _iterator;
    private bool _isCachedOnly = ReadScope.Mode == ReadMode.CachedOnly;

    // The target of the last seek. While _isAtSeekResult holds, no visible entry lies between it and the iterator's position.
    private ByteWriter? _seekTarget;
    private bool _isAtSeekResult;
    private CursorMove _seekResult;

    // The key at which to resume.
    private byte[]? _pausedAt;
    private uint _moves;
    private bool _started;
    private bool _disposed;

    public RocksCursor(RocksStore store, RocksView view, Family family, byte[] start, byte[]? end, CursorKind kind)
    {
        (_view, _family) = (view.Hold(), family);
        _store = store;
        _start = start;
        _options = OptionsOf(view.Handle, _isCachedOnly);
        Native.rocksdb_readoptions_set_max_skippable_internal_keys(_options, (ulong)store.EntriesPerPause);
        if (kind.HasFlag(CursorKind.Once))
        {
            Native.rocksdb_readoptions_set_fill_cache(_options, 0);
            Native.rocksdb_readoptions_set_readahead_size(_options, ReadaheadBytes);
        }
        else
        {
            Native.rocksdb_readoptions_set_auto_readahead_size(_options, 1);
        }

        // The value cache is much faster than a blob file, and a count needs no value at all.
        if (kind == CursorKind.None && family == RocksStore.CachedFamily && store is { UsesBlobFiles: true, Cache: not null })
        {
            _blobs = new BlobReader(store, view, end);
        }

        if (_blobs is not null || kind.HasFlag(CursorKind.WithoutBlobs))
        {
            Native.rocksdb_readoptions_set_allow_unprepared_value(_options, 1);
        }

        if (end is not null)
        {
            _end = GCHandle.Alloc(end, GCHandleType.Pinned);
            Native.rocksdb_readoptions_set_iterate_upper_bound(_options, (byte*)_end.AddrOfPinnedObject(), (nuint)end.Length);
        }

        _iterator = Native.rocksdb_create_iterator_cf(store.Handle, _options, store.HandleOf(family));
    }

    public ReadOnlySpan<byte> Key
    {
        get
        {
            nuint bytes;
            var key = Native.rocksdb_iter_key(_iterator, &bytes);
            return new ReadOnlySpan<byte>(key, (int)bytes);
        }
    }

    public ReadOnlySpan<byte> Value
    {
        get
        {
            var value = IteratorValue();
            return value.IsEmpty && _blobs is not null ? _blobs.Read(Key) : value;
        }
    }

    private bool HasLeftCachedScope => _isCachedOnly && ReadScope.Mode != ReadMode.CachedOnly;

    public void ReadValue(Action<ReadOnlySpan<byte>> reader)
    {
        var value = IteratorValue();
        if (value.IsEmpty && _blobs is not null)
        {
            _blobs.Read(Key, reader);
        }
        else
        {
            reader(value);
        }
    }

    public bool MoveNext() => this.IsOnEntry(TryMoveNext());

    public bool Seek(ReadOnlySpan<byte> key) => this.IsOnEntry(TrySeek(key));

    public CursorMove TryMoveNext()
    {
        if (_pausedAt is not null || !_started)
        {
            return SeekIterator(_pausedAt ?? _start);
        }

        _isAtSeekResult = false;
        if (HasLeftCachedScope)
        {
            // The seek replaces the iterator. Its target is the smallest key after the current one.
            return SeekIterator([.. Key, 0]);
        }

        Native.rocksdb_iter_next(_iterator);
        return Move();
    }

    public CursorMove TrySeek(ReadOnlySpan<byte> key)
    {
        // RocksDB steps over every tombstone, and every entry newer than the snapshot, up to the next visible entry. A scan that
        // seeks many keys within one such run would otherwise take quadratic time.
        if (HasSkipped(key))
        {
            return _seekResult;
        }

        (_seekTarget ??= new ByteWriter()).Clear();
        _seekTarget.Bytes(key);
        _isAtSeekResult = true;
        return SeekIterator(_seekTarget.Written);
    }

    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        _blobs?.Dispose();
        Native.rocksdb_iter_destroy(_iterator);
        Native.rocksdb_readoptions_destroy(_options);
        if (_end.IsAllocated)
        {
            _end.Free();
        }

        _view.Release();
    }

    /// <summary>Creates native read options for a snapshot. The caller must destroy them.</summary>
    public static nint OptionsOf(nint snapshot, bool isCachedOnly = false)
    {
        var options = Native.rocksdb_readoptions_create();
        Native.rocksdb_readoptions_set_snapshot(options, snapshot);
        Native.rocksdb_readoptions_set_read_tier(options, isCachedOnly ? CacheTier : AllTiers);
        return options;
    }

    // Empty for a value that the iterator has left in its blob file.
    private ReadOnlySpan<byte> IteratorValue()
    {
        nuint bytes;
        var value = Native.rocksdb_iter_value(_iterator, &bytes);
        return new ReadOnlySpan<byte>(value, (int)bytes);
    }

    private bool HasSkipped(ReadOnlySpan<byte> key) =>
        _isAtSeekResult
        && (_seekResult == CursorMove.End || (_seekResult == CursorMove.KeyValue && key.SequenceCompareTo(Key) <= 0))
        && key.SequenceCompareTo(_seekTarget!.Written) >= 0;

    private CursorMove SeekIterator(ReadOnlySpan<byte> key)
    {
        if (HasLeftCachedScope)
        {
            AllowDiskReads();
        }

        // If the seek throws, the iterator has no position to reuse.
        (_started, _seekResult) = (true, CursorMove.Paused);
        fixed (byte* k = key)
        {
            Native.rocksdb_iter_seek(_iterator, k, (nuint)key.Length);
        }

        return _seekResult = Move();
    }

    // An iterator copies its options when it is created.
    private void AllowDiskReads()
    {
        _isCachedOnly = false;
        Native.rocksdb_iter_destroy(_iterator);
        Native.rocksdb_readoptions_set_read_tier(_options, AllTiers);
        _iterator = Native.rocksdb_create_iterator_cf(_store.Handle, _options, _store.HandleOf(_family));
    }

    private CursorMove Move()
    {
        if (++_moves % MovesPerQuantumCheck == 0)
        {
            ScanQuantum.Current?.YieldIfOver();
        }

        _blobs?.OnMoved();
        _pausedAt = null;
        if (Native.rocksdb_iter_valid(_iterator) != 0)
        {
            return CursorMove.KeyValue;
        }

        byte* error = null;
        Native.rocksdb_iter_get_error(_iterator, &error);
        switch (RocksException.TextOf(error))
        {
            case null:
                return CursorMove.End;
            case TooManySkipped:
                // The iterator's key is still readable: it is the last tombstone that was skipped.
                _pausedAt = Key.ToArray();
                return CursorMove.Paused;
            case var text:
                throw RocksException.Of(text);
        }
    }
}
