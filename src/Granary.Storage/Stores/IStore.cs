using Granary.Mvcc.Evaluation;
using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Stores;

/// <summary>Decodes a value from stored bytes, which are valid only during the call.</summary>
public delegate T ValueReader<in TState, out T>(ReadOnlySpan<byte> value, TState state);

/// <summary>Ordered tables of bytes, written in atomic batches and read through snapshots. Contains no keyspace logic.</summary>
public interface IStore : IDisposable
{
    /// <summary>The size of an empty store. Clients divide by the size.</summary>
    const long MinSizeBytes = 4096;

    /// <summary>Creates an empty batch.</summary>
    IStoreBatch CreateBatch();

    /// <summary>Applies a batch, all or nothing, and empties it.</summary>
    /// <exception cref="StoreFullException">The disk is full. The batch is kept as it is.</exception>
    void Write(IStoreBatch batch);

    /// <summary>Takes a snapshot that includes all batches written so far.</summary>
    IStoreSnapshot Snapshot();

    /// <summary>Drains the write buffer, if there is one. Only then can <see cref="Reclaim"/> find what the buffered writes deleted.</summary>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    void CatchUp()
    {
    }

    /// <summary>Puts all that was written before the call on stable storage, atomically over all families.</summary>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    void Flush();

    /// <summary>Reclaims the disk space of the family's deleted entries. Slow, but does not block readers or writers.</summary>
    /// <param name="family">The family.</param>
    /// <param name="isThorough">Whether files with little garbage are rewritten too.</param>
    /// <exception cref="IOException">Not all of the space could be reclaimed; the data is unchanged.</exception>
    void Reclaim(Family family, bool isThorough = false);

    /// <summary>Removes all that was deleted or overwritten from the store's files. Slow, but does not block readers or writers.</summary>
    /// <remarks>It waits until the snapshots from before the last write have been disposed of.</remarks>
    /// <exception cref="IOException">Some of it may remain; the data is unchanged.</exception>
    void Erase(CancellationToken cancellationToken)
    {
        foreach (var family in Families.All)
        {
            Reclaim(family, isThorough: true);
        }
    }

    /// <summary>The store's size in bytes, with the garbage that it has not found yet; at least <see cref="MinSizeBytes"/>.</summary>
    long SizeBytes { get; }

    /// <summary>The approximate bytes in memory that have yet to be written to files.</summary>
    long UnflushedBytes { get; }

    /// <summary>Why the store rejects all writes until it is opened again, or null. A full disk is no such failure.</summary>
    string? Failure => null;

    /// <summary>Memory for past versions that a reader will need again; null if the store's own lookups are as fast.</summary>
    VersionCache? Versions => null;

    /// <summary>The store's current statistics.</summary>
    StoreStatistics Statistics { get; }
}

/// <summary>Changes to be made together.</summary>
public interface IStoreBatch : IDisposable
{
    void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

    void Delete(Family family, ReadOnlySpan<byte> key);

    /// <summary>Deletes every key from <paramref name="start"/> up to, not including, <paramref name="end"/>.</summary>
    void DeleteRange(Family family, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end);
}

/// <summary>An immutable state of a store, valid until it is disposed of.</summary>
public interface IStoreSnapshot : IDisposable
{
    /// <summary>The value of a key, decoded by <paramref name="reader"/>; null if the key does not exist.</summary>
    T? Read<TState, T>(Family family, ReadOnlySpan<byte> key, TState state, ValueReader<TState, T> reader)
        where T : class?;

    /// <summary>Loads a key that will be read into memory, unless it is probably cached. May block on disk I/O.</summary>
    void Preload(Family family, ReadOnlySpan<byte> key)
    {
    }

    /// <summary>A cursor positioned before the first key at or after <paramref name="start"/>. Without an end, it runs to the last key.</summary>
    IStoreCursor Scan(Family family, ReadOnlySpan<byte> start, byte[]? end);

    /// <summary>A cursor for bulk reads. It does not fill the cache, so it does not evict frequently read keys.</summary>
    IStoreCursor ScanOnce(Family family, ReadOnlySpan<byte> start = default, byte[]? end = null);

    /// <summary>Like <see cref="ScanOnce"/>, but a value that is in a blob file is not read, and appears as empty.</summary>
    IStoreCursor ScanWithoutBlobs(Family family) => ScanOnce(family);

    /// <summary>The approximate chunks of a family, in any order, for callers that scan several parts concurrently.</summary>
    IReadOnlyList<StoreChunk> Chunks(Family family);
}

/// <summary>A snapshot that keeps each value in an array that never changes, so a reader may share it.</summary>
internal interface IArraySnapshot : IStoreSnapshot
{
    /// <summary>The value of a key; null if the key does not exist.</summary>
    byte[]? FindArray(Family family, ReadOnlySpan<byte> key);
}

/// <summary>Iterates over a family in key order. The spans are valid until the next move.</summary>
public interface IStoreCursor : IDisposable
{
    ReadOnlySpan<byte> Key { get; }

    ReadOnlySpan<byte> Value { get; }

    /// <summary>Passes the value to a reader, without the copy that <see cref="Value"/> may need.</summary>
    /// <param name="reader">May run under a lock of the value cache, so it must be short and must not read the store.</param>
    void ReadValue(Action<ReadOnlySpan<byte>> reader) => reader(Value);

    bool MoveNext();

    /// <summary>Moves to the first key at or after <paramref name="key"/>; false if there is none before the end.</summary>
    bool Seek(ReadOnlySpan<byte> key);

    /// <summary>Like <see cref="MoveNext"/>, but pauses after skipping many tombstones. The next call resumes from there.</summary>
    CursorMove TryMoveNext() => MoveNext() ? CursorMove.KeyValue : CursorMove.End;

    /// <summary>Like <see cref="Seek"/>, but may pause; <see cref="TryMoveNext"/> then resumes the seek.</summary>
    CursorMove TrySeek(ReadOnlySpan<byte> key) => Seek(key) ? CursorMove.KeyValue : CursorMove.End;

    /// <summary>Like <see cref="MoveNext"/>, but can be canceled while it skips tombstones.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    bool MoveOn(CancellationToken cancellationToken)
    {
        CursorMove move;
        while ((move = TryMoveNext()) == CursorMove.Paused)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        return move == CursorMove.KeyValue;
    }
}
