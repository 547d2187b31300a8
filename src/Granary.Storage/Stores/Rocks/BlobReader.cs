using Granary.Mvcc.Evaluation;
using Granary.Storage.Binary;
using Granary.Storage.Scans;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Reads the large values for one cursor over the current versions: from the value cache, or in batches from blob files.</summary>
/// <remarks>
/// After a miss, a second cursor finds the next keys whose values are not cached either. One call reads them all, so that RocksDB searches
/// each table block once, and reads each blob file in order. Batches start small, because the scan may end soon.
/// </remarks>
internal sealed unsafe class BlobReader(RocksStore store, RocksView view, byte[]? end) : IDisposable
{
    // RocksDB splits a larger batch.
    private const int MaxBatchKeys = 32;
    private const int BatchBytes = 512 << 10;

    private readonly ByteWriter _current = new();

    // The values that were read ahead, in key order, as native slices.
    private readonly Queue<(byte[] Key, nint Slice)> _batch = new();
    private Action<ReadOnlySpan<byte>>? _copyToCurrent;
    private RocksCursor? _lookahead;
    private ByteWriter? _joinedKeys;
    private int _batchKeys = 1;

    /// <summary>Returns a copy of the value of the cursor's current key.</summary>
    public ReadOnlySpan<byte> Read(ReadOnlySpan<byte> key)
    {
        if (_current.Written.IsEmpty)
        {
            Read(key, _copyToCurrent ??= _current.Bytes);
        }

        return _current.Written;
    }

    /// <summary>Passes that value to a reader, from where it is stored.</summary>
    public void Read(ReadOnlySpan<byte> key, Action<ReadOnlySpan<byte>> reader)
    {
        if (TryReadFromBatch(key, reader) || TryReadFromCache(key, reader))
        {
            return;
        }

        if (ReadScope.Mode == ReadMode.CachedOnly)
        {
            throw new ColdReadException();
        }

        ReadBatch(UncachedKeysFrom(key));
        if (!TryReadFromBatch(key, reader))
        {
            throw new InvalidDataException("The store has no value for a key that it lists.");
        }
    }

    public void OnMoved() => _current.Clear();

    public void Dispose()
    {
        ClearBatch();
        _lookahead?.Dispose();
    }

    private bool TryReadFromCache(ReadOnlySpan<byte> key, Action<ReadOnlySpan<byte>> reader)
    {
        return store.Cache!.TryRead(key, view.UpTo, reader, Call, out var called) && called is not null;

        static object Call(ReadOnlySpan<byte> value, Action<ReadOnlySpan<byte>> reader)
        {
            reader(value);
            return reader;
        }
    }

    // The key's value stays in the batch, because the cursor may read it again.
    private bool TryReadFromBatch(ReadOnlySpan<byte> key, Action<ReadOnlySpan<byte>> reader)
    {
        while (_batch.TryPeek(out var passed) && key.SequenceCompareTo(passed.Key) > 0)
        {
            Native.rocksdb_pinnableslice_destroy(_batch.Dequeue().Slice);
        }

        if (!_batch.TryPeek(out var next) || !key.SequenceEqual(next.Key))
        {
            return false;
        }

        reader(RocksView.ValueOf(next.Slice));
        return true;
    }

    private List<byte[]> UncachedKeysFrom(ReadOnlySpan<byte> first)
    {
        List<byte[]> keys = [first.ToArray()];
        if (_batchKeys == 1)
        {
            return keys;
        }

        _lookahead ??= new RocksCursor(store, view, RocksStore.CachedFamily, [], end, CursorKind.WithoutBlobs);
        _lookahead.Seek(first);
        for (var i = 1; i < _batchKeys && _lookahead.TryMoveNext() == CursorMove.KeyValue; i++)
        {
            if (_lookahead.Value.IsEmpty && !store.Cache!.TryRead(_lookahead.Key, view.UpTo, 0, static (_, _) => string.Empty, out _))
            {
                keys.Add(_lookahead.Key.ToArray());
            }
        }

        return keys;
    }

    private void ReadBatch(List<byte[]> keys)
    {
        ClearBatch();
        var starts = stackalloc byte*[MaxBatchKeys];
        var lengths = stackalloc nuint[MaxBatchKeys];
        var slices = stackalloc nint[MaxBatchKeys];
        var errors = stackalloc byte*[MaxBatchKeys];
        _joinedKeys ??= new ByteWriter();
        _joinedKeys.Clear();
        keys.ForEach(key => _joinedKeys.Bytes(key));
        fixed (byte* first = _joinedKeys.Written)
        {
            for (var i = 0; i < keys.Count; i++)
            {
                starts[i] = i == 0 ? first : starts[i - 1] + lengths[i - 1];
                lengths[i] = (nuint)keys[i].Length;
                errors[i] = null;
            }

            var family = store.HandleOf(RocksStore.CachedFamily);
            Native.rocksdb_batched_multi_get_cf(store.Handle, view.Options, family, (nuint)keys.Count, starts, lengths, slices, errors, 1);
        }

        var largest = 1;
        for (var i = 0; i < keys.Count; i++)
        {
            if (slices[i] != 0)
            {
                _batch.Enqueue((keys[i], slices[i]));
                largest = Math.Max(largest, RocksView.ValueOf(slices[i]).Length);
            }
            else if (i > 0)
            {
                // If the scan gets this far, the key starts a batch and fails then.
                Native.rocksdb_free(errors[i]);
            }
        }

        RocksException.ThrowIf(errors[0]);
        foreach (var (key, slice) in _batch)
        {
            view.Remember(key, RocksView.ValueOf(slice), ReadScope.Mode == ReadMode.Bulk ? ReadMode.Bulk : ReadMode.Scan);
        }

        // Where misses are rare, the batches stay small, and so does the cost of looking ahead.
        _batchKeys = Math.Clamp(BatchBytes / largest, 1, Math.Min(2 * keys.Count, MaxBatchKeys));
    }

    private void ClearBatch()
    {
        while (_batch.TryDequeue(out var unused))
        {
            Native.rocksdb_pinnableslice_destroy(unused.Slice);
        }
    }
}
