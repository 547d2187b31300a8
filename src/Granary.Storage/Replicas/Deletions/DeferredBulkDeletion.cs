using System.Buffers.Binary;
using System.Collections.Immutable;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Deletions;

/// <summary>The progress of a committed bulk deletion whose keys are still being removed from the store.</summary>
/// <param name="Revision">The revision of the commit.</param>
/// <param name="FirstSub">The sub-revision of its first key.</param>
/// <param name="Deletion">The keys to delete.</param>
/// <remarks>
/// <para>
/// The log record names only a key range or a lease, and the number of keys. Applying it stores this marker. The key-values are then moved
/// to history in small steps, in key order, so that other commits do not wait for all of them. These invariants keep the deletion atomic
/// for readers:
/// </para>
/// <list type="bullet">
/// <item>
/// From its revision on, every view hides each stored key-value that the deletion covers and whose mod revision is older. So the visible
/// state does not depend on how far the removal has progressed.
/// </item>
/// <item>
/// Sub-revisions follow key order, so the events that are not yet stored can be derived from the remaining keys. A watcher sees the same
/// events before and after a step.
/// </item>
/// <item>
/// If a covered key is written again before its turn, its old version is moved immediately and recorded in <see cref="Moved"/>, so that its
/// delete event keeps its position.
/// </item>
/// <item>Each step stores its progress in the same atomic batch as its changes, so the removal resumes after a crash.</item>
/// </list>
/// </remarks>
internal sealed record DeferredBulkDeletion(long Revision, int FirstSub, BulkDeletion Deletion)
{
    /// <summary>The key at which the removal resumes.</summary>
    public ByteString Position { get; init; } = ByteString.Empty;

    /// <summary>The sub-revision of the next key.</summary>
    public int NextSub { get; init; } = FirstSub;

    /// <summary>
    /// The keys from <see cref="Position"/> on whose deleted version was moved early because they were written again, with that version's
    /// mod revision. Only their delete events remain to be stored.
    /// </summary>
    public ImmutableSortedDictionary<ByteString, long> Moved { get; init; } =
        ImmutableSortedDictionary.Create<ByteString, long>(KeyComparer.Instance);

    /// <summary>The sub-revision after its last key.</summary>
    public int EndSub => FirstSub + Deletion.Count;

    private static ReadOnlySpan<byte> Prefix => "bulk deletion"u8;

    private static ReadOnlySpan<byte> MovedPrefix => "deleted key"u8;

    /// <summary>Whether a key's latest stored version was deleted at or before a revision.</summary>
    public static bool Hide(
        IReadOnlyList<DeferredBulkDeletion> deferred, ReadOnlySpan<byte> key, long modRevision, long lease, long revision)
    {
        var at = Find(deferred, key, modRevision, lease);
        return at >= 0 && deferred[at].Revision <= revision;
    }

    /// <summary>Returns the index of the first deletion, in revision order, that covers a key's latest stored version, or -1.</summary>
    public static int Find(IReadOnlyList<DeferredBulkDeletion> deferred, ReadOnlySpan<byte> key, long modRevision, long lease)
    {
        for (var i = 0; i < deferred.Count; i++)
        {
            if (modRevision < deferred[i].Revision && deferred[i].Deletion.Covers(key, lease))
            {
                return i;
            }
        }

        return -1;
    }

    /// <summary>Loads the unfinished deletions of a store, in revision order.</summary>
    public static IReadOnlyList<DeferredBulkDeletion> Load(IStoreSnapshot snapshot)
    {
        var loaded = new List<DeferredBulkDeletion>();
        using var cursor = snapshot.Scan(Family.Meta, Key(Prefix, 0, 0), Key(Prefix, -1, -1));
        while (cursor.MoveNext())
        {
            var revision = BinaryPrimitives.ReadInt64BigEndian(cursor.Key[Prefix.Length..]);
            var firstSub = BinaryPrimitives.ReadInt32BigEndian(cursor.Key[(Prefix.Length + 8)..]);
            var reader = new ByteReader(cursor.Value);
            var nextSub = (int)reader.Varint();
            var position = ByteString.CopyFrom(reader.LengthAndBytes());
            loaded.Add(new DeferredBulkDeletion(revision, firstSub, BulkDeletionCodec.Read(ref reader))
            {
                Position = position,
                NextSub = nextSub,
                Moved = LoadMoved(snapshot, revision, firstSub, position),
            });
        }

        return loaded;
    }

    /// <summary>Returns a cursor over the keys that remain to be processed, in key order.</summary>
    /// <param name="snapshot">The snapshot of the store that this progress belongs to.</param>
    /// <param name="deferred">All unfinished deletions in that snapshot.</param>
    public BulkDeletionCursor Remaining(IStoreSnapshot snapshot, IReadOnlyList<DeferredBulkDeletion> deferred) =>
        new(this, Position, snapshot, deferred);

    /// <summary>Derives the events that are not yet stored, starting at a position.</summary>
    public IEnumerable<StoredEvent> Events(IStoreSnapshot snapshot, IReadOnlyList<DeferredBulkDeletion> deferred, EventPosition from)
    {
        var isWithin = from.Revision == Revision && from.Sub > NextSub;
        using var cursor = isWithin
            ? new BulkDeletionCursor(this, KeyRange.Successor(from.Before!), snapshot, deferred)
            : Remaining(snapshot, deferred);
        for (var sub = isWithin ? from.Sub : NextSub; cursor.MoveNext(); sub++)
        {
            yield return new StoredEvent(Revision, sub, true, cursor.Key, cursor.ModRevision);
        }
    }

    /// <summary>Stores the progress.</summary>
    public void Store(IStoreBatch batch, ByteWriter scratch)
    {
        scratch.Clear();
        scratch.Varint(NextSub);
        scratch.LengthAndBytes(Position.Span);
        BulkDeletionCodec.Write(scratch, Deletion);
        batch.Put(Family.Meta, Key(Prefix, Revision, FirstSub), scratch.Written);
    }

    /// <summary>Records that a key's version was moved before its turn.</summary>
    public void StoreMoved(IStoreBatch batch, ByteWriter scratch, ByteString key, long modRevision)
    {
        scratch.Clear();
        scratch.Varint(modRevision);
        batch.Put(Family.Meta, [.. Key(MovedPrefix, Revision, FirstSub), .. key.Span], scratch.Written);
    }

    /// <summary>Removes the records of the finished deletion.</summary>
    public void Forget(IStoreBatch batch)
    {
        batch.Delete(Family.Meta, Key(Prefix, Revision, FirstSub));
        batch.DeleteRange(Family.Meta, Key(MovedPrefix, Revision, FirstSub), Key(MovedPrefix, Revision, FirstSub + 1));
    }

    private static ImmutableSortedDictionary<ByteString, long> LoadMoved(IStoreSnapshot snapshot, long revision, int firstSub, ByteString position)
    {
        var moved = ImmutableSortedDictionary.CreateBuilder<ByteString, long>(KeyComparer.Instance);
        var prefix = Key(MovedPrefix, revision, firstSub);
        using var cursor = snapshot.Scan(Family.Meta, [.. prefix, .. position.Span], Key(MovedPrefix, revision, firstSub + 1));
        while (cursor.MoveNext())
        {
            moved.Add(ByteString.CopyFrom(cursor.Key[prefix.Length..]), new ByteReader(cursor.Value).Varint());
        }

        return moved.ToImmutable();
    }

    private static byte[] Key(ReadOnlySpan<byte> prefix, long revision, int firstSub)
    {
        var key = new byte[prefix.Length + 12];
        prefix.CopyTo(key);
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(prefix.Length), revision);
        BinaryPrimitives.WriteInt32BigEndian(key.AsSpan(prefix.Length + 8), firstSub);
        return key;
    }
}
