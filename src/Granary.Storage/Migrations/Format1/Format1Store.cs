using System.Buffers.Binary;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Migrations.Format1;

/// <summary>
/// Reads a store of format 1. Numbers in values are varints.
/// <code>
/// latest   key                    → create revision, mod revision, version, lease, value
/// history  (key, mod revision)    → the revision that superseded it, then as in latest
/// events   (revision, sub)        → a byte (1 for a delete), previous mod revision, key
/// meta     "state"                → format, applied index, term, revision, compacted revision, cluster ID, member ID
/// auth     "s"                    → a byte (1 if enabled), auth revision as u64 big-endian
/// </code>
/// Leases, lease keys, users, roles, the range map, alarms and peer URLs are encoded as in format 5.
/// </summary>
internal sealed class Format1Store
{
    /// <summary>The end revision of a version that is current.</summary>
    public const long NotSuperseded = long.MaxValue;

    private readonly IStoreSnapshot _snapshot;
    private readonly Format1Deletions _deletions;

    public Format1Store(IStoreSnapshot snapshot)
    {
        _snapshot = snapshot;
        _deletions = new Format1Deletions(snapshot);
        var reader = new ByteReader(Get(Family.Meta, "state"u8));
        reader.Byte();
        State = new ReplicaState(
            AppliedIndex: reader.Varint(),
            Term: reader.Varint(),
            Revision: reader.Varint(),
            CompactedRevision: reader.Varint(),
            ClusterId: (ulong)reader.Varint(),
            MemberId: (ulong)reader.Varint(),
            Ranges: null,
            Alarms: Get(Family.Meta, "alarms"u8) is { } alarms ? [.. AlarmResponse.Parser.ParseFrom(alarms).Alarms] : [])
        {
            PeerUrls = Get(Family.Meta, "peer urls"u8) is { } urls ? MemberUpdateRequest.Parser.ParseFrom(urls).PeerURLs : null,
        };
        if (Get(Family.Meta, "ranges"u8) is { } ranges)
        {
            reader = new ByteReader(ranges);
            State = State with { Ranges = RangeMapCodec.Read(ref reader) };
        }
    }

    public ReplicaState State { get; }

    /// <summary>Decodes a value of the family <see cref="Family.Latest"/>.</summary>
    public static KeyValue ReadVersion(ReadOnlySpan<byte> stored, ByteString key)
    {
        var reader = new ByteReader(stored);
        return new KeyValue
        {
            Key = key,
            CreateRevision = reader.Varint(),
            ModRevision = reader.Varint(),
            Version = reader.Varint(),
            Lease = reader.Varint(),
            Value = ByteString.CopyFrom(reader.Rest),
        };
    }

    public (bool IsEnabled, ulong Revision) ReadAuthState()
    {
        if (Get(Family.Auth, "s"u8) is not { } stored)
        {
            return (false, 1);
        }

        var reader = new ByteReader(stored);
        return (reader.Byte() != 0, (ulong)reader.Int64BigEndian());
    }

    public IEnumerable<LeaseChange> Leases()
    {
        using var cursor = _snapshot.ScanOnce(Family.Leases);
        while (cursor.MoveNext())
        {
            yield return new LeaseChange(LeaseKey.Id(cursor.Key), new ByteReader(cursor.Value).Varint());
        }
    }

    /// <summary>
    /// Every stored version with the revision that superseded it, including those that a compaction has yet to remove. Current versions are in key order.
    /// </summary>
    public IEnumerable<(KeyValue Version, long End)> Versions()
    {
        using (var latest = _snapshot.ScanOnce(Family.Latest))
        {
            while (latest.MoveNext())
            {
                var version = ReadVersion(latest.Value, ByteString.CopyFrom(latest.Key));
                yield return (version, _deletions.Covering(version)?.Revision ?? NotSuperseded);
            }
        }

        using var history = _snapshot.ScanOnce(Family.History);
        while (history.MoveNext())
        {
            yield return ReadSuperseded(history.Value, ByteString.CopyFrom(HistoryKey.Key(history.Key)));
        }
    }

    /// <summary>Every change from the compacted revision on, in order. The version of a delete has only its key.</summary>
    /// <exception cref="InvalidDataException">An event refers to a version that is missing.</exception>
    public IEnumerable<(RevisionKey Revision, KeyValue Version)> Changes()
    {
        var changes = Enumerable.Empty<(RevisionKey, KeyValue)>();
        var start = StoredEvent.Key(Math.Max(State.CompactedRevision, 0), 0);
        foreach (var deletion in _deletions.All.Where(deletion => deletion.Revision >= State.CompactedRevision))
        {
            var pending = _deletions.PendingKeys(deletion)
                .Select((key, i) => (new RevisionKey(deletion.Revision, deletion.NextSub + i, IsTombstone: true), new KeyValue { Key = key }));
            changes = changes.Concat(StoredChanges(start, StoredEvent.Key(deletion.Revision, deletion.NextSub))).Concat(pending);
            start = StoredEvent.Key(deletion.Revision, deletion.EndSub);
        }

        return changes.Concat(StoredChanges(start, end: null));
    }

    private static (KeyValue Version, long End) ReadSuperseded(ReadOnlySpan<byte> stored, ByteString key)
    {
        var reader = new ByteReader(stored);
        var end = reader.Varint();
        return (ReadVersion(reader.Rest, key), end);
    }

    private IEnumerable<(RevisionKey, KeyValue)> StoredChanges(byte[] start, byte[]? end)
    {
        using var cursor = _snapshot.ScanOnce(Family.Events, start, end);
        while (cursor.MoveNext())
        {
            var reader = new ByteReader(cursor.Value);
            var revision = new RevisionKey(
                BinaryPrimitives.ReadInt64BigEndian(cursor.Key), BinaryPrimitives.ReadInt32BigEndian(cursor.Key[sizeof(long)..]), IsTombstone: reader.Byte() != 0);
            reader.Varint();
            var key = ByteString.CopyFrom(reader.Rest);
            if ((revision.IsTombstone ? new KeyValue { Key = key } : FindVersion(key, revision.Main)) is { } version)
            {
                yield return (revision, version);
            }
            else if (revision.Main > State.CompactedRevision)
            {
                // At the compacted revision itself, a version that the same transaction deleted again has been removed, and no watcher receives its event.
                throw new InvalidDataException($"the old store lacks the version that revision {revision.Main} wrote");
            }
        }
    }

    private KeyValue? FindVersion(ByteString key, long modRevision) =>
        _snapshot.Read(Family.Latest, key.Span, key, ReadVersion) is { } latest && latest.ModRevision == modRevision
            ? latest
            : _snapshot.Read(Family.History, HistoryKey.Of(key.Span, modRevision), key, static (stored, key) => ReadSuperseded(stored, key).Version);

    private byte[]? Get(Family family, ReadOnlySpan<byte> key) => _snapshot.Read(family, key, 0, static (value, _) => value.ToArray());
}
