using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores;
using Granary.Storage.Usage;

namespace Granary.Storage.Replicas.Applying;

/// <summary>
/// Adds the changes of single keys to a batch, and keeps a key's current version, events, history and lease attachment consistent. Only the applying thread
/// uses it.
/// </summary>
/// <remarks>A batch cannot be read, so a key's newest version is the one that this writer has staged, if any, and otherwise the published one.</remarks>
internal sealed class VersionWriter(IStoreBatch batch, PublishedViews views)
{
    private readonly EventWriter _events = new(batch);
    private readonly ByteWriter _key = new();
    private readonly ByteWriter _value = new();

    // The stored entry of the key whose version is being superseded, see LatestEntry.
    private readonly ByteWriter _superseded = new();

    // The keys that this batch changes, and their version chains.
    private readonly Dictionary<ByteString, StagedVersion> _staged = new(KeyComparer.Instance);
    private readonly ByteWriter _versionChains = new();

    // Counts that have not been reported to the metrics yet.
    private long _puts;
    private long _putBytes;
    private long _deletes;

    /// <summary>The batch's changes of current versions. The replica clears the list when it has published them.</summary>
    public List<VersionChange> Changes { get; } = [];

    /// <summary>Puts or deletes one key, and returns the version that it superseded, or null.</summary>
    /// <exception cref="InvalidOperationException">The replica does not hold the version that the effect supersedes.</exception>
    public KeyValue? Write(in Effect effect, long revision, int sub)
    {
        var key = effect.KeyValue.Key;
        _superseded.Clear();
        var previous = effect.PreviousModRevision != 0 ? Supersede(effect, revision) : null;
        _events.Put(revision, sub, effect.IsDelete, key.Span, effect.PreviousModRevision, _superseded.Written);
        MoveAttachment(key, previous?.Lease ?? 0, effect.KeyValue.Lease);
        Changes.Add(new VersionChange(
            key, previous is null ? 0 : key.Length + previous.Value.Length, effect.PreviousModRevision,
            effect.IsDelete ? 0 : key.Length + effect.KeyValue.Value.Length, revision));

        if (effect.IsDelete)
        {
            batch.Delete(Family.Latest, key.Span);
            _staged[key] = default;
            _deletes++;
        }
        else
        {
            var versionChain = _events.VersionChain;
            _value.Clear();
            LatestEntry.WriteVersionChain(_value, versionChain);
            KeyValueCodec.Write(_value, effect.KeyValue, sub);
            batch.Put(Family.Latest, key.Span, _value.Written);
            _staged[key] = new StagedVersion(effect.KeyValue, sub, _versionChains.Written.Length, versionChain.Length);
            _versionChains.Bytes(versionChain);
            _puts++;
            _putBytes += key.Length + effect.KeyValue.Value.Length;
        }

        return previous;
    }

    /// <summary>The newest version of a key, including one that a bulk deletion has not removed yet.</summary>
    public KeyValue? FindNewest(ByteString key)
    {
        if (_staged.TryGetValue(key, out var staged))
        {
            return staged.KeyValue;
        }

        using var view = views.Acquire();
        return view.FindNewest(key);
    }

    /// <summary>The staged versions that were put at a revision and are still current.</summary>
    public KeyValue[] StagedAt(long revision) =>
        [.. _staged.Values.Where(staged => staged.KeyValue?.ModRevision == revision).Select(static staged => staged.KeyValue!)];

    /// <summary>Moves a key's newest version to history. The event that deletes it, at <paramref name="deletedAt"/>, is written later.</summary>
    public void MoveToHistory(KeyValue newest, long deletedAt)
    {
        LoadNewest(newest.Key);
        _events.PutAhead(newest.Key.Span, deletedAt, _superseded.Written);
        RemoveLatest(newest.Key, deletedAt);
        _staged[newest.Key] = default;
    }

    /// <summary>Writes the delete event of a bulk deletion's current key, and removes its version unless that was moved before.</summary>
    /// <param name="deleted">The deletion's cursor, positioned at the key.</param>
    /// <param name="view">The published view. Nothing else may be staged.</param>
    /// <param name="revision">The deletion's revision.</param>
    /// <param name="sub">The event's sub-revision.</param>
    /// <param name="writesHistory">Whether the version is kept as a past version.</param>
    /// <returns>The size of the key and the version.</returns>
    public int WriteBulkDelete(BulkDeletionCursor deleted, ReplicaView view, long revision, int sub, bool writesHistory)
    {
        _superseded.Clear();
        if (deleted.IsMoved)
        {
            view.CopyMoved(deleted.Key, deleted.ModRevision, _superseded);
            if (!writesHistory)
            {
                _events.DeleteAhead(deleted.Key.Span, revision, _superseded.Written);
            }
        }
        else
        {
            view.CopyNewest(deleted.Key, _superseded);
            RemoveLatest(deleted.Key, revision);
        }

        _events.Put(revision, sub, isDelete: true, deleted.Key.Span, deleted.ModRevision, writesHistory ? _superseded.Written : []);
        return deleted.Key.Length + _superseded.Written.Length;
    }

    /// <summary>Forgets the staged versions. The batch must be published before the next change.</summary>
    public void EndBatch()
    {
        _staged.Clear();
        _versionChains.Clear();
    }

    /// <summary>Adds the puts and deletions since the last call to the metrics, which would cost too much once per key.</summary>
    public void ReportCounts(StorageMetrics metrics)
    {
        if (_puts > 0)
        {
            metrics.Puts.Add(_puts);
            metrics.PutBytes.Add(_putBytes);
        }

        if (_deletes > 0)
        {
            metrics.Deletes.Add(_deletes);
        }

        _puts = _putBytes = _deletes = 0;
    }

    /// <summary>Loads the entry of the version that a change supersedes, and returns that version.</summary>
    private KeyValue Supersede(in Effect effect, long revision)
    {
        var key = effect.KeyValue.Key;
        LoadNewest(key);
        var stored = _superseded.Written.IsEmpty ? [] : LatestEntry.KeyValueOf(_superseded.Written);
        var modRevision = stored.IsEmpty ? 0 : KeyValueCodec.ReadModRevision(stored);
        return modRevision == effect.PreviousModRevision
            ? effect.Previous ?? KeyValueCodec.Read(stored, key)
            : throw new InvalidOperationException(
                $"Revision {revision} supersedes a version from revision {effect.PreviousModRevision}, but the replica holds {modRevision}.");
    }

    /// <summary>Loads the entry of a key's newest version, if it has one.</summary>
    private void LoadNewest(ByteString key)
    {
        _superseded.Clear();
        if (!_staged.TryGetValue(key, out var staged))
        {
            using var view = views.Acquire();
            view.CopyNewest(key, _superseded);
        }
        else if (staged.KeyValue is not null)
        {
            LatestEntry.WriteVersionChain(_superseded, _versionChains.Written.Slice(staged.VersionChainStart, staged.VersionChainLength));
            KeyValueCodec.Write(_superseded, staged.KeyValue, staged.Sub);
        }
    }

    /// <summary>Removes the version that is loaded as the superseded one.</summary>
    private void RemoveLatest(ByteString key, long deletedAt)
    {
        var stored = LatestEntry.KeyValueOf(_superseded.Written);
        var (modRevision, lease) = KeyValueCodec.ReadModRevisionAndLease(stored);
        Changes.Add(new VersionChange(key, key.Length + KeyValueCodec.ValueLength(stored), modRevision, 0, deletedAt));
        MoveAttachment(key, lease, 0);
        batch.Delete(Family.Latest, key.Span);
        _deletes++;
    }

    private void MoveAttachment(ByteString key, long fromLease, long toLease)
    {
        if (fromLease == toLease)
        {
            return;
        }

        if (fromLease != 0)
        {
            _key.Clear();
            LeaseKey.Write(_key, fromLease, key.Span);
            batch.Delete(Family.LeaseKeys, _key.Written);
        }

        if (toLease != 0)
        {
            _key.Clear();
            LeaseKey.Write(_key, toLease, key.Span);
            batch.Put(Family.LeaseKeys, _key.Written, []);
        }
    }

    /// <param name="KeyValue">The key's current version; null if it was deleted.</param>
    /// <param name="Sub">The sub-revision at which it was put.</param>
    /// <param name="VersionChainStart">The offset of its version chain in this batch's chain buffer.</param>
    /// <param name="VersionChainLength">The length of the version chain in bytes.</param>
    private readonly record struct StagedVersion(KeyValue? KeyValue, int Sub, int VersionChainStart, int VersionChainLength);
}
