using System.IO.Hashing;
using Granary.Storage.Binary;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Copies;

/// <summary>
/// The whole state of a replica as compressed chunks, from which another process can start. The chunks hold the store's entries family by
/// family, for any kind of store. The last chunk holds the store-wide state; without it the copy cannot be opened.
/// </summary>
public static class ReplicaCopy
{
    private const int ChunkBytes = 4 << 20;
    private const int Level = 3;

    // Written together, and last.
    private static readonly Family[] AsAWhole = [Family.Meta, Family.Auth];

    private static readonly Family[] InParts = [.. Families.All.Except(AsAWhole)];

    /// <summary>The state that a snapshot of a store holds.</summary>
    public static ReplicaState StateOf(IStoreSnapshot snapshot) => ReplicaState.Load(snapshot);

    /// <summary>The state that a store holds; null if filling it was started but not finished.</summary>
    public static ReplicaState? StateOf(IStore store)
    {
        using var snapshot = store.Snapshot();
        return ReplicaState.IsUnfinished(snapshot) ? null : ReplicaState.Load(snapshot);
    }

    /// <summary>How far the history in a copy was removed, given its last chunk.</summary>
    /// <exception cref="InvalidDataException">The chunk is malformed.</exception>
    public static CompactionProgress CompactionOf(byte[] lastChunk)
    {
        using var store = new MemoryStore();
        Fill(store, [lastChunk]);
        return CompactionProgress.Of(store);
    }

    /// <summary>The chunks of a state, read lazily.</summary>
    public static IEnumerable<byte[]> Chunks(IStoreSnapshot snapshot)
    {
        var chunk = new ByteWriter();
        foreach (var family in InParts)
        {
            using var cursor = snapshot.ScanOnce(family);
            while (cursor.MoveNext())
            {
                Add(chunk, family, cursor);
                if (chunk.Written.Length >= ChunkBytes)
                {
                    yield return Zstandard.Compress(chunk.Written, Level);
                    chunk.Clear();
                }
            }
        }

        yield return Zstandard.Compress(chunk.Written, Level);
        chunk.Clear();
        foreach (var family in AsAWhole)
        {
            using var cursor = snapshot.ScanOnce(family);
            while (cursor.MoveNext())
            {
                Add(chunk, family, cursor);
            }
        }

        yield return Zstandard.Compress(chunk.Written, Level);
    }

    /// <summary>A hash of a store's whole content; 0 if it has none. Stores that were restored from the same snapshot have the same one.</summary>
    public static ulong Fingerprint(IStore store)
    {
        using var snapshot = store.Snapshot();
        var (hash, entry, isEmpty) = (new XxHash3(), new ByteWriter(), true);
        foreach (var family in Families.All)
        {
            using var cursor = snapshot.ScanOnce(family);
            for (; cursor.MoveNext(); isEmpty = false)
            {
                // Earlier releases restore the same snapshot without this entry.
                if (family == Family.Meta && cursor.Key.SequenceEqual(ReplicaState.RestoredKey))
                {
                    continue;
                }

                entry.Clear();
                Add(entry, family, cursor);
                hash.Append(entry.Written);
            }
        }

        return isEmpty ? 0 : hash.GetCurrentHashAsUInt64() | 1;
    }

    /// <summary>
    /// Deletes the content of a store that has no readers, and releases its disk space, so that a <see cref="Fill"/> leaves only one copy.
    /// The store cannot be opened as a replica until then.
    /// </summary>
    public static void Discard(IStore store)
    {
        MarkUnfinishedAndEmpty(store);
        foreach (var family in InParts)
        {
            store.Reclaim(family, isThorough: true);
        }
    }

    /// <summary>Replaces the whole content of a store with that of the chunks. With no chunks, the store becomes empty.</summary>
    /// <exception cref="InvalidDataException">A chunk is malformed.</exception>
    public static void Fill(IStore store, IEnumerable<byte[]> chunks, FullStoreRetry? retry = null)
    {
        retry.Run(() => MarkUnfinishedAndEmpty(store));
        using var batch = store.CreateBatch();

        // Write the last chunk only after all earlier ones are on stable storage.
        byte[]? last = null;
        foreach (var chunk in chunks)
        {
            if (last is not null)
            {
                Decode(last, batch);
                retry.Run(() => store.Write(batch));
            }

            last = chunk;
        }

        retry.Run(store.Flush);
        if (last is null)
        {
            ReplicaState.StoreInitial(batch);
        }
        else
        {
            Decode(last, batch);
        }

        retry.Run(() => store.Write(batch));
        retry.Run(store.Flush);
    }

    /// <summary>Records the leader ID in a store that has not applied any log record yet.</summary>
    public static void SetLeader(IStore store, ulong leaderId)
    {
        using var batch = store.CreateBatch();
        using (var snapshot = store.Snapshot())
        {
            (ReplicaState.Load(snapshot) with { LeaderId = leaderId }).Store(batch, new ByteWriter(), withRanges: false, withMembers: false);
        }

        store.Write(batch);
        store.Flush();
    }

    private static void Add(ByteWriter chunk, Family family, IStoreCursor cursor)
    {
        chunk.Byte((byte)family);
        chunk.LengthAndBytes(cursor.Key);
        chunk.LengthAndBytes(cursor.Value);
    }

    private static void MarkUnfinishedAndEmpty(IStore store)
    {
        using var batch = store.CreateBatch();
        foreach (var family in Families.All)
        {
            Empty(store, batch, family);
        }

        ReplicaState.StoreUnfinished(batch);
        store.Write(batch);
        store.Flush();
    }

    private static void Empty(IStore store, IStoreBatch batch, Family family)
    {
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.ScanOnce(family);
        byte[]? first = null;
        byte[]? last = null;
        while (cursor.MoveNext())
        {
            first ??= cursor.Key.ToArray();
            last = cursor.Key.ToArray();
        }

        if (first is not null)
        {
            batch.DeleteRange(family, first, last);
            batch.Delete(family, last);
        }
    }

    private static void Decode(byte[] chunk, IStoreBatch batch)
    {
        var reader = new ByteReader(Zstandard.Decompress(chunk));
        while (!reader.IsAtEnd)
        {
            var family = (Family)reader.Byte();
            if (!Enum.IsDefined(family))
            {
                throw new InvalidDataException($"a chunk has entries of the unknown family {(int)family}");
            }

            var key = reader.LengthAndBytes();
            batch.Put(family, key, reader.LengthAndBytes());
        }
    }
}
