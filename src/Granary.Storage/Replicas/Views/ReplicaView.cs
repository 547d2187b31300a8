using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>
/// One state of a replica, shared by its readers: data, revision and compacted revision are mutually consistent. Reference-counted; releasing the last
/// reference frees the store snapshot.
/// </summary>
public sealed class ReplicaView : IKeyspaceView, IDisposable
{
    private const int EntriesPerCheck = 1024;

    private const int MaxChangesOfTxn = 1 << 16;

    // The maximum number of attachments that a batch scans itself.
    private const int MaxAttachedScanned = 8192;

    private readonly IStoreSnapshot _snapshot;
    private readonly KeyCounts _counts;
    private readonly QuotaCounters _quotas;
    private readonly EventVersions _versions;
    private readonly Action _onFreed;
    private int _holders = 1;

    // Kept because a large revision is read in many chunks.
    private Predicate<StoredEvent>? _isFinalAtCompaction;

    internal ReplicaView(
        IStoreSnapshot snapshot,
        ReplicaState state,
        KeyCounts counts,
        QuotaCounters quotas,
        EventVersions versions,
        StorageMetrics metrics,
        Action onFreed)
    {
        _snapshot = snapshot;
        _counts = counts;
        _quotas = quotas;
        _versions = versions;
        _onFreed = onFreed;
        State = state;
        Metrics = metrics;
    }

    public ReplicaState State { get; }

    public IStoreSnapshot Snapshot => _snapshot;

    internal StorageMetrics Metrics { get; }

    public long Revision => State.Revision;

    public long CompactedRevision => State.CompactedRevision;

    public bool HasAlarm(AlarmType kind) => State.HasAlarm(kind);

    public AuthState Auth => State.Auth;

    /// <summary>Whether the cleanup of a bulk deletion is in progress.</summary>
    public bool HasUnfinishedDeletion => State.BulkDeletions.Count > 0;

    public LimitSet Limits => State.Limits;

    public QuotaUsage? UsageOf(ByteString prefix) => _quotas.Find(prefix) is { } size
        ? new QuotaUsage(size, HasUnfinishedDeletion && IsBeingDeleted(KeyRange.OfPrefix(prefix)))
        : null;

    public bool HasLease(long id) => GrantedTtlSeconds(id) != 0;

    /// <summary>The time to live that a lease was granted, or 0 when there is no such lease.</summary>
    public long GrantedTtlSeconds(long id)
    {
        Span<byte> key = stackalloc byte[LeaseKey.Length];
        LeaseKey.Write(key, id);
        return _snapshot.Read(Family.Leases, key, 0, static (value, _) => (object)new ByteReader(value).Varint()) is long ttl ? ttl : 0;
    }

    /// <summary>All leases, by id.</summary>
    public IEnumerable<StoredLease> Leases()
    {
        using var cursor = _snapshot.Scan(Family.Leases, [], null);
        while (cursor.MoveNext())
        {
            yield return StoredLease.Read(cursor.Key, cursor.Value);
        }
    }

    public IReadOnlyList<ByteString> AttachedKeys(long lease, int max = int.MaxValue) => [.. Attached(lease, CancellationToken.None).Take(max)];

    /// <summary>The keys attached to a lease, in key order.</summary>
    public IEnumerable<ByteString> Attached(long lease, CancellationToken cancellationToken)
    {
        using var cursor = _snapshot.Scan(Family.LeaseKeys, LeaseKey.Of(lease), LeaseKey.After(lease));
        for (var scanned = 1; cursor.MoveOn(cancellationToken); scanned++)
        {
            if (scanned % EntriesPerCheck == 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            if (IsAttached(cursor.Key))
            {
                yield return ByteString.CopyFrom(cursor.Key[LeaseKey.Length..]);
            }
        }
    }

    public ByteString? NextAttached(long lease, ByteString from)
    {
        var start = new ByteWriter();
        LeaseKey.Write(start, lease, from.Span);
        using var cursor = _snapshot.Scan(Family.LeaseKeys, start.Written, LeaseKey.After(lease));
        for (var scanned = 0; cursor.MoveNext(); scanned++)
        {
            if (scanned >= EntriesPerCheck || IsAttached(cursor.Key))
            {
                return ByteString.CopyFrom(cursor.Key[LeaseKey.Length..]);
            }
        }

        return null;
    }

    public bool HasVeryManyAttached(long lease)
    {
        using var cursor = _snapshot.Scan(Family.LeaseKeys, LeaseKey.Of(lease), LeaseKey.After(lease));
        var scanned = 0;
        while (scanned <= MaxAttachedScanned && cursor.MoveNext())
        {
            scanned++;
        }

        return scanned > MaxAttachedScanned;
    }

    public AttachedCount CountAttached(long lease, CancellationToken cancellationToken)
    {
        var count = 0;
        var first = ByteString.Empty;
        var last = ByteString.Empty;
        foreach (var key in Attached(lease, cancellationToken))
        {
            first = count++ == 0 ? key : first;
            last = key;
        }

        return new AttachedCount(count, first, last);
    }

    public KeyValue? Find(ByteString key, long revision)
    {
        var latest = FindNewest(key);
        return latest is not null && latest.ModRevision <= revision
            && !DeferredBulkDeletion.Hide(State.BulkDeletions, key.Span, latest.ModRevision, latest.Lease, revision) ? latest
            : revision >= Revision ? null
            : PastVersions.ReadAt(_snapshot, key, revision);
    }

    public IKeyValueCursor Scan(KeyRange keys, long revision)
    {
        // At the current revision every current version qualifies, so its mod revision need not be checked.
        if (revision >= Revision)
        {
            return keys.IsSingleKey || keys.IsEmpty
                ? new LatestCursor(_snapshot, keys, long.MaxValue, State.BulkDeletions)
                : new SkippingCursor(this, _counts, keys);
        }

        // If the deletions since the revision are known, every other key is found among the current ones, without a scan of history.
        var deleted = HasUnfinishedDeletion ? null : _counts.Deleted(keys, revision, Revision);
        var latest = new LatestCursor(_snapshot, keys, revision, State.BulkDeletions) { ReadsHistory = deleted is not null };
        return deleted is [] ? latest : new HistoricalCursor(latest, new SupersededCursor(_snapshot, keys, revision, deleted));
    }

    // While a bulk deletion is unfinished, it is unknown how many of its keys each part still contains.
    public KeyCount Counted(KeyRange keys, long revision) =>
        State.BulkDeletions.Count > 0 ? new KeyCount(0, [keys]) : _counts.Count(keys, revision);

    public ByteString StartOfLast(KeyRange keys, long count) => _counts.StartOfLast(keys, count);

    public void Remember(KeyRange keys, long revision, IReadOnlyList<CountedPart> parts)
    {
        if (State.BulkDeletions.Count == 0)
        {
            _counts.Remember(keys, revision, parts);
        }
    }

    /// <summary>What changed at the revisions from <paramref name="first"/> to <paramref name="last"/>, in order.</summary>
    public IEnumerable<StoredEvent> Events(long first, long last) => Events(new EventPosition(first), last);

    /// <summary>The events from a position up to the revision <paramref name="last"/>, in order.</summary>
    public IEnumerable<StoredEvent> Events(EventPosition from, long last)
    {
        var end = last == long.MaxValue ? null : StoredEvent.Key(last + 1, 0);
        var start = StoredEvent.Key(from.Revision, from.Sub);
        if (State.BulkDeletions.Count == 0)
        {
            return EventsInStore(start, end);
        }

        // The remaining events of an unfinished bulk deletion are not stored yet, so the deletion derives them.
        var events = Enumerable.Empty<StoredEvent>();
        foreach (var deletion in State.BulkDeletions)
        {
            if (deletion.Revision <= last && from.IsBefore(new EventPosition(deletion.Revision, deletion.EndSub)))
            {
                events = events.Concat(EventsInStore(start, StoredEvent.Key(deletion.Revision, deletion.NextSub)))
                    .Concat(deletion.Events(_snapshot, State.BulkDeletions, from));
                start = StoredEvent.Key(deletion.Revision, deletion.EndSub);
            }
        }

        return events.Concat(EventsInStore(start, end));
    }

    /// <summary>
    /// The events that a watch from <paramref name="from"/> receives, up to <paramref name="last"/>. For the compacted revision itself, only the last change of
    /// each key is included, because the versions that it superseded may have been removed.
    /// </summary>
    public IEnumerable<StoredEvent> WatchedEvents(EventPosition from, long last)
    {
        if (from.Revision > CompactedRevision)
        {
            return Events(from, last);
        }

        var isFinal = _isFinalAtCompaction ??= FinalAtCompaction();
        return Events(from.Revision < CompactedRevision ? new EventPosition(CompactedRevision) : from, last)
            .Where(change => change.Revision > CompactedRevision || isFinal(change));

        Predicate<StoredEvent> FinalAtCompaction()
        {
            // A commit with more changes than this limit contains a bulk deletion, which may have deleted keys that the same commit put.
            var changes = Events(CompactedRevision, CompactedRevision).Take(MaxChangesOfTxn + 1).ToList();
            if (changes.Count > MaxChangesOfTxn)
            {
                return change => change.IsDelete || IsReadable(change.ChangedKey, change.Revision);
            }

            var subsByKey = changes.GroupBy(static change => change.ChangedKey, static change => change.Sub, KeyComparer.Instance);
            var superseded = subsByKey.SelectMany(static subs => subs.SkipLast(1)).ToHashSet();
            return change => !superseded.Contains(change.Sub);
        }
    }

    /// <summary>
    /// The change as a watch event. A delete has only the key and the mod revision. With <paramref name="withPrevious"/>, the event includes the version that
    /// the key had before this revision, unless that is compacted or the change is a create.
    /// </summary>
    /// <param name="change">The change.</param>
    /// <param name="withPrevious">Whether to include the previous version.</param>
    /// <param name="readable">The compacted revision, or an earlier one from which the store is known to retain all history.</param>
    public Event ReadEvent(in StoredEvent change, bool withPrevious, long? readable = null)
    {
        var key = change.ChangedKey;
        var cached = withPrevious ? _versions.FindCachedPrevious(change) : null;
        var keyValue = change.IsDelete ? new KeyValue { Key = key, ModRevision = change.Revision } : ReadPut(change, withPrevious);
        var message = new Event { Type = change.IsDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put, Kv = keyValue };
        var isCreate = !change.IsDelete && keyValue.CreateRevision == change.Revision;
        if (withPrevious && change.PreviousModRevision != 0 && !isCreate && change.Revision - 1 >= (readable ?? CompactedRevision))
        {
            message.PrevKv = change.PreviousModRevision == change.Revision
                ? Find(key, change.Revision - 1)
                : cached ?? ReadPrevious(change) ?? FindPutAt(key, change.PreviousModRevision) ?? throw Missing(change.PreviousModRevision);
        }

        return message;
    }

    /// <summary>The version with exactly this mod revision, whether current or superseded; null if there is none.</summary>
    public KeyValue? FindPutAt(ByteString key, long modRevision) =>
        FindNewestAt(key, modRevision) ?? PastVersions.ReadPutAt(_snapshot, key, modRevision);

    /// <summary>Loads the current version of a key into memory for an upcoming read. May block on disk I/O.</summary>
    public void Preload(ByteString key) => _snapshot.Preload(Family.Latest, key.Span);

    /// <summary>The newest stored version of a key, including one that a bulk deletion has not removed yet.</summary>
    internal KeyValue? FindNewest(ByteString key) =>
        _snapshot.Read(Family.Latest, key.Span, key, static (stored, key) => KeyValueCodec.Read(LatestEntry.KeyValueOf(stored), key));

    /// <summary>Copies the entry of a key's newest stored version to <paramref name="target"/>.</summary>
    internal void CopyNewest(ByteString key, ByteWriter target) => _snapshot.Read(Family.Latest, key.Span, target, static (stored, target) =>
    {
        target.Bytes(stored);
        return target;
    });

    /// <summary>Writes to <paramref name="target"/> the original entry of a version that was moved to history before its event.</summary>
    internal void CopyMoved(ByteString key, long modRevision, ByteWriter target)
    {
        using var history = PastVersions.Entry(_snapshot, key, modRevision);
        if (history.MoveNext())
        {
            HistoryEntry.Read(history.Value).WriteLatest(target);
        }
    }

    /// <summary>Releases one reference.</summary>
    public void Dispose()
    {
        if (Interlocked.Decrement(ref _holders) == 0)
        {
            _snapshot.Dispose();
            _onFreed();
        }
    }

    /// <summary>Returns another reference to this view, which the caller must dispose of.</summary>
    /// <exception cref="ObjectDisposedException">Its last reference has been released.</exception>
    public ReplicaView Share() => TryAddReference() ? this : throw new ObjectDisposedException(nameof(ReplicaView));

    internal bool TryAddReference()
    {
        for (var holders = Volatile.Read(ref _holders); holders > 0; holders = Volatile.Read(ref _holders))
        {
            if (Interlocked.CompareExchange(ref _holders, holders + 1, holders) == holders)
            {
                return true;
            }
        }

        return false;
    }

    private bool IsBeingDeleted(KeyRange keys) =>
        State.BulkDeletions.Any(deferred => keys.Contains(deferred.Deletion.Within.Start) || deferred.Deletion.Within.Contains(keys.Start));

    private IEnumerable<StoredEvent> EventsInStore(byte[] start, byte[]? end)
    {
        if (end is not null && start.AsSpan().SequenceCompareTo(end) >= 0)
        {
            yield break;
        }

        using var cursor = _snapshot.Scan(Family.Events, start, end);
        while (cursor.MoveNext())
        {
            yield return StoredEvent.Read(cursor.Key, cursor.Value);
        }
    }

    /// <summary>Whether a stored lease attachment is still valid, that is, no bulk deletion has deleted its key.</summary>
    private bool IsAttached(ReadOnlySpan<byte> leaseKey)
    {
        if (State.BulkDeletions.Count == 0)
        {
            return true;
        }

        var key = leaseKey[LeaseKey.Length..];
        var newest = _snapshot.Read(Family.Latest, key, 0, static (stored, _) => KeyValueCodec.Read(LatestEntry.KeyValueOf(stored), ByteString.Empty, withValue: false));
        return newest is not null && DeferredBulkDeletion.Find(State.BulkDeletions, key, newest.ModRevision, newest.Lease) < 0;
    }

    /// <summary>Whether a version survives the compaction.</summary>
    private bool IsReadable(ByteString key, long modRevision) =>
        FindNewest(key)?.ModRevision == modRevision || (PastVersions.Find(_snapshot, key, modRevision) is { } past && past.ModRevision == modRevision && past.End > CompactedRevision);

    private static InvalidDataException Missing(long modRevision) =>
        new($"the store has an event with mod revision {modRevision}, but not the key's version for it");

    /// <summary>The newest stored version of a key if it has this mod revision. Any other is not copied.</summary>
    private KeyValue? FindNewestAt(ByteString key, long modRevision) =>
        _snapshot.Read(Family.Latest, key.Span, (key, modRevision), static (stored, wanted) =>
            KeyValueCodec.ReadIfAt(LatestEntry.KeyValueOf(stored), wanted.key, wanted.modRevision));

    private KeyValue ReadPut(in StoredEvent change, bool isNeededAgain)
    {
        // After a large version or none, a new version chain starts. If this version is large too, it is alone in its history entry.
        // History comes first, because its filters make a miss cheap, whereas an uncached current version would be read whole.
        var inHistory = change.HasPrevious ? null : _versions.ReadPut(_snapshot, change, isNeededAgain);
        return inHistory ?? FindPutAt(change.ChangedKey, change.Revision) ?? throw Missing(change.Revision);
    }

    /// <summary>The superseded version that is stored with an event, or in the history entry that it names; otherwise null.</summary>
    private KeyValue? ReadPrevious(in StoredEvent change)
    {
        var key = change.ChangedKey;
        if (change.HasPrevious)
        {
            return _snapshot.Read(Family.Events, StoredEvent.Key(change.Revision, change.Sub), key, static (stored, key) =>
                KeyValueCodec.Read(StoredEvent.ReadPrevious(stored), key));
        }

        return EventVersions.ReadPrevious(_snapshot, change);
    }
}
