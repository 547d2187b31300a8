using System.Buffers.Binary;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Migrations.Format1;

/// <summary>
/// Reads the bulk deletions that a store of format 1 has committed but not finished; see <see cref="DeferredBulkDeletion"/>.
/// <code>
/// meta  "bulk deletion", revision, first sub       → next sub, next key, the deletion
/// meta  "deleted key", revision, first sub, key    → mod revision of a version that moved to the history before its event was stored
/// </code>
/// </summary>
internal sealed class Format1Deletions
{
    private readonly IStoreSnapshot _snapshot;
    private readonly List<DeferredBulkDeletion> _all = [];

    public Format1Deletions(IStoreSnapshot snapshot)
    {
        _snapshot = snapshot;
        using var cursor = snapshot.Scan(Family.Meta, Prefix, [.. Prefix, 0xff]);
        while (cursor.MoveNext())
        {
            var key = new ByteReader(cursor.Key[Prefix.Length..]);
            var revision = key.Int64BigEndian();
            var firstSub = BinaryPrimitives.ReadInt32BigEndian(key.Rest);
            var value = new ByteReader(cursor.Value);
            var nextSub = (int)value.Varint();
            var position = ByteString.CopyFrom(value.LengthAndBytes());
            var deletion = new DeferredBulkDeletion(revision, firstSub, Format1Records.ReadBulkDeletion(ref value));
            _all.Add(deletion with { NextSub = nextSub, Position = position });
        }
    }

    /// <summary>In commit order.</summary>
    public IReadOnlyList<DeferredBulkDeletion> All => _all;

    private static ReadOnlySpan<byte> Prefix => "bulk deletion"u8;

    private static ReadOnlySpan<byte> MovedPrefix => "deleted key"u8;

    /// <summary>The deletion that has deleted a version that is still in <see cref="Family.Latest"/>; null if the version is current.</summary>
    public DeferredBulkDeletion? Covering(KeyValue version) =>
        DeferredBulkDeletion.Find(_all, version.Key.Span, version.ModRevision, version.Lease) is >= 0 and var index ? _all[index] : null;

    /// <summary>The keys whose delete events are not stored yet, in key order, which is the order of their sub-revisions.</summary>
    /// <exception cref="InvalidDataException">Their number differs from the one that was committed.</exception>
    public IEnumerable<ByteString> PendingKeys(DeferredBulkDeletion deletion)
    {
        using var unmoved = Candidates(deletion).Where(version => ReferenceEquals(Covering(version), deletion)).Select(static version => version.Key).GetEnumerator();
        using var moved = MovedKeys(deletion).GetEnumerator();
        var (hasUnmoved, hasMoved) = (unmoved.MoveNext(), moved.MoveNext());
        var sub = deletion.NextSub;
        for (; hasUnmoved || hasMoved; sub++)
        {
            if (hasMoved && (!hasUnmoved || KeyRange.Compare(moved.Current, unmoved.Current) < 0))
            {
                yield return moved.Current;
                hasMoved = moved.MoveNext();
            }
            else
            {
                yield return unmoved.Current;
                hasUnmoved = unmoved.MoveNext();
            }
        }

        if (sub != deletion.EndSub)
        {
            throw new InvalidDataException($"revision {deletion.Revision} deleted {deletion.Deletion.Count} keys, but the old store has {sub - deletion.FirstSub} of them");
        }
    }

    private IEnumerable<KeyValue> Candidates(DeferredBulkDeletion deletion) =>
        deletion.Deletion.Keys is { } keys ? VersionsIn(keys, deletion.Position) : VersionsAttachedTo(deletion.Deletion.Lease, deletion.Position);

    private IEnumerable<KeyValue> VersionsIn(KeyRange keys, ByteString position)
    {
        using var cursor = _snapshot.ScanOnce(Family.Latest, (position.IsEmpty ? keys.Start : position).Span, keys.ExclusiveEnd()?.ToByteArray());
        while (cursor.MoveNext())
        {
            yield return Format1Store.ReadVersion(cursor.Value, ByteString.CopyFrom(cursor.Key));
        }
    }

    private IEnumerable<KeyValue> VersionsAttachedTo(long lease, ByteString position)
    {
        using var cursor = _snapshot.ScanOnce(Family.LeaseKeys, [.. LeaseKey.Of(lease), .. position.Span], LeaseKey.After(lease));
        while (cursor.MoveNext())
        {
            var key = ByteString.CopyFrom(cursor.Key[LeaseKey.Length..]);
            if (_snapshot.Read(Family.Latest, key.Span, key, Format1Store.ReadVersion) is { } version)
            {
                yield return version;
            }
        }
    }

    private IEnumerable<ByteString> MovedKeys(DeferredBulkDeletion deletion)
    {
        byte[] prefix = [.. MovedPrefix, .. StoredEvent.Key(deletion.Revision, deletion.FirstSub)];
        using var cursor = _snapshot.ScanOnce(
            Family.Meta, [.. prefix, .. deletion.Position.Span], [.. MovedPrefix, .. StoredEvent.Key(deletion.Revision, deletion.FirstSub + 1)]);
        while (cursor.MoveNext())
        {
            yield return ByteString.CopyFrom(cursor.Key[prefix.Length..]);
        }
    }
}
