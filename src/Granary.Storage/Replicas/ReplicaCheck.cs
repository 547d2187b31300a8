using System.Text;
using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>
/// Verifies in bounded memory that the families of one state are consistent: everything that an event refers to exists, nothing lacks its event, and the lease
/// attachments match the leases of the keys.
/// </summary>
public sealed class ReplicaCheck
{
    private const int MaxFindings = 20;
    private const int ShownKeyBytes = 64;
    private const int EntriesPerReport = 1024;

    private readonly IStoreSnapshot _snapshot;
    private readonly Action<long>? _progress;
    private readonly CancellationToken _cancellationToken;
    private readonly ByteWriter _key = new();
    private readonly List<string> _findings = [];
    private long _found;
    private long _entries;

    // What the events from the compacted revision on must account for.
    private long _keyValuesWithEvents;
    private long _endsWithEvents;
    private long _entriesWithEvents;
    private long _attachedKeyValues;

    private ReplicaCheck(IStoreSnapshot snapshot, Action<long>? progress, CancellationToken cancellationToken)
    {
        _snapshot = snapshot;
        _progress = progress;
        _cancellationToken = cancellationToken;
        State = ReplicaState.Load(snapshot);
    }

    public ReplicaState State { get; }

    /// <summary>The number of current key-values.</summary>
    public long Keys { get; private set; }

    /// <summary>The number of superseded versions.</summary>
    public long Superseded { get; private set; }

    public long Events { get; private set; }

    public long Leases { get; private set; }

    /// <summary>The number of inconsistencies.</summary>
    public long Found => _found;

    /// <summary>The first of them, each with its family and key.</summary>
    public IReadOnlyList<string> Findings => _findings;

    /// <param name="store">The store; nothing is written.</param>
    /// <param name="progress">Called with the number of entries checked since the previous call.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="InvalidDataException">The state itself cannot be read.</exception>
    public static ReplicaCheck Run(IStore store, Action<long>? progress, CancellationToken cancellationToken)
    {
        using var snapshot = store.Snapshot();
        var check = new ReplicaCheck(snapshot, progress, cancellationToken);
        check.CheckLatest();
        check.CheckHistory();
        check.CheckEvents();
        check.CheckLeases();
        check.CheckAuth();
        progress?.Invoke(check._entries % EntriesPerReport);
        return check;
    }

    private void CheckLatest()
    {
        Each(Family.Latest, cursor =>
        {
            Keys++;
            var latest = LatestEntry.Read(cursor.Value);
            var keyValue = KeyValueCodec.Read(latest.KeyValue, ByteString.Empty, withValue: false);
            if (keyValue.ModRevision > State.Revision || keyValue.CreateRevision <= 0 || keyValue.CreateRevision > keyValue.ModRevision || keyValue.Version <= 0)
            {
                Find(Family.Latest, cursor.Key, $"created at {keyValue.CreateRevision}, changed at {keyValue.ModRevision}, version {keyValue.Version}, in a store of revision {State.Revision}");
            }

            _keyValuesWithEvents += keyValue.ModRevision > State.CompactedRevision ? 1 : 0;
            CountPast(latest.VersionChain, KeyValueCodec.ReadRevisions(latest.KeyValue));
            if (keyValue.Lease != 0 && !IsLeaving(cursor.Key, keyValue))
            {
                _attachedKeyValues++;
                _key.Clear();
                LeaseKey.Write(_key, keyValue.Lease, cursor.Key);
                if (!Has(Family.LeaseKeys, _key.Written))
                {
                    Find(Family.Latest, cursor.Key, $"references lease {keyValue.Lease:x16}, to which it is not attached");
                }
            }
        });
    }

    private void CheckHistory()
    {
        Each(Family.History, cursor =>
        {
            var entry = HistoryEntry.Read(cursor.Value);

            // Compacted entries are removed in steps, so some may remain.
            if (entry.End <= State.CompactedRevision)
            {
                return;
            }

            _entriesWithEvents++;
            var (oldest, newest) = CountPast(entry.VersionChain, (entry.End, entry.Sub));
            var modRevision = HistoryKey.ModRevision(cursor.Key);
            if (entry.End < newest || entry.End > State.Revision)
            {
                Find(Family.History, HistoryKey.Key(cursor.Key), $"the version from revision {newest} has the invalid end revision {entry.End}");
            }
            else if (oldest != modRevision)
            {
                Find(Family.History, HistoryKey.Key(cursor.Key), $"the version chain stored for revision {modRevision} starts at {oldest}");
            }
            else if (!entry.KeyValue.IsEmpty && KeyValueCodec.ReadModRevision(entry.KeyValue) is var stored && stored != newest)
            {
                Find(Family.History, HistoryKey.Key(cursor.Key), $"the version stored for revision {newest} has mod revision {stored}");
            }
        });
    }

    /// <summary>Counts the versions of a chain that events must account for, and returns the mod revisions of the oldest and the newest.</summary>
    private (long Oldest, long Newest) CountPast(ReadOnlySpan<byte> versionChain, (long Revision, int Sub) end)
    {
        long newest = 0;
        var reader = new ByteReader(versionChain);
        while (!reader.IsAtEnd)
        {
            var past = VersionChainCodec.Next(ref reader, end);
            end = (past.ModRevision, past.Sub);
            newest = newest == 0 ? past.ModRevision : newest;
            if (past.End > State.CompactedRevision)
            {
                Superseded++;
                _endsWithEvents++;
                _keyValuesWithEvents += past.ModRevision > State.CompactedRevision ? 1 : 0;
            }
        }

        return (end.Revision, newest);
    }

    private void CheckEvents()
    {
        long puts = 0;
        long ends = 0;
        long entries = 0;

        // A bulk deletion may have moved versions whose events are not stored yet.
        foreach (var deletion in State.BulkDeletions)
        {
            var moved = deletion.Revision > State.CompactedRevision ? deletion.Moved.Count : 0;
            ends += moved;
            entries += moved;
        }

        Each(Family.Events, cursor =>
        {
            var change = StoredEvent.Read(cursor.Key, cursor.Value);
            if (change.Revision > State.Revision)
            {
                Find(Family.Events, change.ChangedKey.Span, $"an event of revision {change.Revision} in a store of revision {State.Revision}");
            }

            // At or before the compacted revision, superseded versions may have been removed.
            if (change.Revision <= State.CompactedRevision)
            {
                return;
            }

            Events++;
            if (!change.IsDelete)
            {
                puts++;
                if (Latest(change.ChangedKey) is { } latest && latest.ModRevision == change.Revision)
                {
                    if (latest.Sub != change.Sub)
                    {
                        Find(Family.Events, change.ChangedKey.Span, $"was put at sub-revision {change.Sub} of revision {change.Revision}, but its current version has sub-revision {latest.Sub}");
                    }
                }
                else if (PastVersions.Find(_snapshot, change.ChangedKey, change.Revision)?.ModRevision != change.Revision)
                {
                    Find(Family.Events, change.ChangedKey.Span, $"was put at revision {change.Revision}, but that version is missing");
                }
            }
            else if (Latest(change.ChangedKey)?.ModRevision is { } now && now < change.Revision)
            {
                Find(Family.Events, change.ChangedKey.Span, $"was deleted at revision {change.Revision}, but its version from revision {now} is still current");
            }

            entries += change.HistoryRevision != 0 ? 1 : 0;
            if (change.PreviousModRevision != 0)
            {
                ends++;
                if (!HasPrevious(change, StoredEvent.ReadPrevious(cursor.Value)))
                {
                    Find(Family.Events, change.ChangedKey.Span, $"superseded the version from revision {change.PreviousModRevision} at {change.Revision}, but no such superseded version is stored");
                }
            }
        });
        Count(puts, _keyValuesWithEvents, "puts in the events", "versions after the compacted revision");
        Count(ends, _endsWithEvents, "versions superseded by events", "stored superseded versions");
        Count(entries, _entriesWithEvents, "events that reference a history entry", "history entries");
    }

    private void CheckLeases()
    {
        Each(Family.Leases, cursor =>
        {
            Leases++;
            if (cursor.Key.Length != LeaseKey.Length || StoredLease.Read(cursor.Key, cursor.Value).TtlSeconds <= 0)
            {
                Find(Family.Leases, cursor.Key, "has an invalid lease ID or TTL");
            }
        });
        long attached = 0;
        Each(Family.LeaseKeys, cursor =>
        {
            var lease = LeaseKey.Id(cursor.Key);
            var key = ByteString.CopyFrom(cursor.Key[LeaseKey.Length..]);
            var held = _snapshot.Read(Family.Latest, key.Span, key, static (stored, key) => KeyValueCodec.Read(LatestEntry.KeyValueOf(stored), key, withValue: false));
            if (held is not null && IsLeaving(key.Span, held))
            {
                return;
            }

            attached++;
            if (held?.Lease != lease)
            {
                Find(Family.LeaseKeys, key.Span, $"is attached to lease {lease:x16}, but {(held is null ? "does not exist" : $"references lease {held.Lease:x16}")}");
            }
            else if (!HasLease(lease) && !cursor.Value.SequenceEqual(LeaseKey.WithoutLease))
            {
                Find(Family.LeaseKeys, key.Span, $"is attached to lease {lease:x16}, which does not exist");
            }
        });
        Count(attached, _attachedKeyValues, "keys attached to leases", "keys that reference a lease");
    }

    private void CheckAuth()
    {
        AuthRecords.ReadState(_snapshot);
        foreach (var (name, message) in AuthRecords.Read(_snapshot, AuthRecords.User))
        {
            Parse(Protos.User.Parser, name, message);
        }

        foreach (var (name, message) in AuthRecords.Read(_snapshot, AuthRecords.Role))
        {
            Parse(Protos.Role.Parser, name, message);
        }
    }

    private void Parse(MessageParser parser, byte[] name, byte[] message)
    {
        try
        {
            parser.ParseFrom(message);
        }
        catch (InvalidProtocolBufferException exception)
        {
            Find(Family.Auth, name, exception.Message);
        }
    }

    private void Each(Family family, Action<IStoreCursor> look)
    {
        using var cursor = _snapshot.ScanOnce(family);
        while (cursor.MoveNext())
        {
            if (++_entries % EntriesPerReport == 0)
            {
                _cancellationToken.ThrowIfCancellationRequested();
                _progress?.Invoke(EntriesPerReport);
            }

            try
            {
                look(cursor);
            }
            catch (Exception exception) when (exception is InvalidDataException or ArgumentException or IndexOutOfRangeException)
            {
                Find(family, cursor.Key, $"cannot be read: {exception.Message}");
            }
        }
    }

    /// <summary>Whether a bulk deletion has deleted a version, but has not removed it from the store yet.</summary>
    private bool IsLeaving(ReadOnlySpan<byte> key, KeyValue keyValue) =>
        DeferredBulkDeletion.Find(State.BulkDeletions, key, keyValue.ModRevision, keyValue.Lease) >= 0;

    private bool Has(Family family, ReadOnlySpan<byte> key) => _snapshot.Read(family, key, 0, static (_, _) => string.Empty) is not null;

    private bool HasLease(long id)
    {
        Span<byte> key = stackalloc byte[LeaseKey.Length];
        LeaseKey.Write(key, id);
        return Has(Family.Leases, key);
    }

    private (long ModRevision, int Sub)? Latest(ByteString key) =>
        ((long, int)?)_snapshot.Read(
            Family.Latest, key.Span, 0, static (stored, _) => (object)KeyValueCodec.ReadRevisions(LatestEntry.KeyValueOf(stored)));

    /// <summary>Whether the version that an event superseded exists, and its version chain refers to this event.</summary>
    private bool HasPrevious(StoredEvent change, ReadOnlySpan<byte> previous) =>
        PastVersions.Find(_snapshot, change.ChangedKey, change.PreviousModRevision) is { } past
        && (past.ModRevision, past.End, past.EndSub) == (change.PreviousModRevision, change.Revision, change.Sub)
        && (previous.IsEmpty
            ? PastVersions.ReadPutAt(_snapshot, change.ChangedKey, change.PreviousModRevision) is not null
            : KeyValueCodec.ReadRevisions(previous) == (past.ModRevision, past.Sub));

    // Every reference was resolved, so equal counts prove that no stored item lacks a reference.
    private void Count(long named, long there, string whatNames, string whatIsThere)
    {
        if (named != there)
        {
            Add($"there are {named} {whatNames}, but {there} {whatIsThere}");
        }
    }

    private void Find(Family family, ReadOnlySpan<byte> key, string what)
    {
        var shown = Encoding.UTF8.GetString(key[..Math.Min(key.Length, ShownKeyBytes)]);
        Add($"{family}: key \"{(shown.Any(char.IsControl) ? Convert.ToHexStringLower(key[..Math.Min(key.Length, ShownKeyBytes)]) : shown)}\": {what}");
    }

    private void Add(string finding)
    {
        if (_found++ < MaxFindings)
        {
            _findings.Add(finding);
        }
    }
}
