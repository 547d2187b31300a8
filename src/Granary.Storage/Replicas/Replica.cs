using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>
/// Owns a member's materialized state: exactly the log records up to its applied index, each applied once and in order. It does not evaluate requests. One
/// thread applies; any number read.
/// </summary>
public sealed partial class Replica : IDisposable
{
    private readonly IStore _store;
    private readonly IStoreBatch _batch;
    private readonly ByteWriter _key = new();
    private readonly ByteWriter _value = new();
    private readonly EventWriter _events;

    // The stored entry of the key whose version is being superseded, see LatestEntry.
    private readonly ByteWriter _superseded = new();

    // The new state of the keys that this batch of records changed. The store does not show it until the batch is written.
    private readonly Dictionary<ByteString, Put> _pending = new(KeyComparer.Instance);

    // The version chains of those keys.
    private readonly ByteWriter _versionChains = new();

    // The commits of this batch of records, for the feed.
    private readonly List<AppliedCommit> _applied = [];
    private readonly Action _onViewFreed;

    private readonly KeyCounts _counts;

    // Held while the store and the view of it change together.
    private readonly Lock _publishing = new();

    private ReplicaState _state;
    private bool _rangesChanged;

    // Counts that have not been reported to the metrics yet.
    private long _puts;
    private long _putBytes;
    private long _deletes;
    private bool _membersChanged;

    // Set if a failure left a record partially applied. The batch must then not be written.
    private bool _isTorn;
    private int _openViews;
    private volatile ReplicaView _current;
    private volatile bool _isDisposed;

    /// <param name="store">The store that holds the state.</param>
    /// <param name="feedBytes">The maximum size of the recent commits that are kept in memory for subscribers.</param>
    /// <param name="meters">The source of the replica's meter; null to publish no metrics.</param>
    public Replica(IStore store, int feedBytes = 8 << 20, IMeterFactory? meters = null)
    {
        Metrics = new StorageMetrics(meters ?? NullMeterFactory.Instance);
        _store = store;
        _batch = store.CreateBatch();
        _events = new EventWriter(_batch);
        _onViewFreed = () => Interlocked.Decrement(ref _openViews);
        using (var snapshot = store.Snapshot())
        {
            _state = ReplicaState.Load(snapshot);
        }

        _counts = new KeyCounts(_state.Revision);
        _current = NewView(_state);
        Feed = new CommitFeed(_state.Revision, feedBytes);
    }

    /// <summary>
    /// Called when a write finds the disk full. It waits for a while and returns whether to retry. If it returns false or is null, the exception is thrown to
    /// the caller.
    /// </summary>
    public Func<StoreFullException, bool>? WhenFull { get; set; }

    /// <summary>The most recent commits. Each is added after it has become visible.</summary>
    public CommitFeed Feed { get; }

    /// <summary>The state after the last applied record.</summary>
    public ReplicaState State => _current.State;

    /// <summary>The number of open views; 1 when there are no readers.</summary>
    public int OpenViewCount => Volatile.Read(ref _openViews);

    /// <summary>Whether records were applied since the last <see cref="Publish"/>, all of them whole.</summary>
    public bool HasUnpublished => !_isTorn && _state.AppliedIndex != State.AppliedIndex;

    public IStore Store => _store;

    internal StorageMetrics Metrics { get; }

    /// <summary>Holds the current state until it is disposed.</summary>
    public ReplicaView View()
    {
        while (true)
        {
            var current = _current;
            if (current.TryHold())
            {
                return current;
            }

            ObjectDisposedException.ThrowIf(_isDisposed, this);
        }
    }

    /// <summary>Applies the next record. Its changes are not visible until <see cref="Publish"/>.</summary>
    /// <exception cref="InvalidOperationException">The record does not follow from the state; the replica must stop.</exception>
    public void Apply(long index, LogRecord record)
    {
        ThrowIfTorn();
        if (index != _state.AppliedIndex + 1)
        {
            throw new InvalidOperationException($"Record {index} does not directly follow the applied index {_state.AppliedIndex}.");
        }

        if (_state.Deferred.Count > 0 && record is CommitsRecord { HasBulkDeletion: true })
        {
            FinishDeferred();
        }

        _isTorn = true;
        _state = _state with { AppliedIndex = index };
        switch (record)
        {
            case CommitsRecord commits:
                Apply(commits);
                break;
            case CompactionRecord compaction:
                _state = _state with { CompactedRevision = compaction.Revision };
                break;
            case TermRecord term:
                _state = _state with { Term = term.Term, LeaderId = term.LeaderId, ClusterId = term.ClusterId, MemberId = term.MemberId, Ranges = term.Ranges };
                _rangesChanged = true;
                break;
            case PeerUrlsRecord peers:
                _state = _state with { PeerUrls = peers.Urls };
                _membersChanged = true;
                break;
            case AlarmRecord alarm:
                _state = _state with { Alarms = alarm.ApplyTo(_state.Alarms) };
                _membersChanged = true;
                break;
            case AuthRecord auth:
                _state = _state with { Auth = _state.Auth.With(auth.Change) };
                AuthRecords.Put(_batch, auth.Change, _state.Auth.EnabledAt);
                break;
        }

        _isTorn = false;
    }

    /// <summary>Makes all applied records visible atomically, and notifies the feed's subscribers.</summary>
    /// <param name="span">The span of the commit, if a request in it is sampled.</param>
    /// <exception cref="InvalidOperationException">A record was applied in part only.</exception>
    public void Publish(ActivityContext span = default)
    {
        ThrowIfTorn();
        _state.Store(_batch, _value, _rangesChanged, _membersChanged);
        _rangesChanged = false;
        _membersChanged = false;
        _pending.Clear();
        _versionChains.Clear();
        _counts.Add(_applied);
        while (!TryShow(out var full))
        {
            if (WhenFull?.Invoke(full) is not true)
            {
                throw full;
            }
        }

        Count();
        if (_applied.Count > 0)
        {
            if (span != default)
            {
                for (var i = 0; i < _applied.Count; i++)
                {
                    _applied[i] = _applied[i] with { Span = span };
                }
            }

            Feed.Publish(_applied);
            _applied.Clear();
        }
    }

    /// <summary>Publishes the same state from a new snapshot, so that the old snapshot no longer pins removed data.</summary>
    public void Refresh()
    {
        lock (_publishing)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            Show(State);
        }
    }

    /// <summary>Reclaims the disk space of deleted entries in some families, concurrently with requests. Slow.</summary>
    public void Reclaim(params ReadOnlySpan<Family> families)
    {
        Metrics.RunningReclaims.Add(1);
        var start = Stopwatch.GetTimestamp();
        try
        {
            // Data that the current view still pins would not be reclaimed.
            _store.CatchUp();
            Refresh();
            foreach (var family in families)
            {
                _store.Reclaim(family);
            }
        }
        finally
        {
            Metrics.RunningReclaims.Add(-1);
            Metrics.Reclaim.Record(Stopwatch.GetElapsedTime(start).TotalSeconds);
        }
    }

    /// <summary>Flushes the state to stable storage, and returns an applied index that is guaranteed to be durable.</summary>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    public long Flush()
    {
        var index = State.AppliedIndex;
        _store.Flush();
        return index;
    }

    public void Dispose()
    {
        // Others may refresh the view at any time.
        lock (_publishing)
        {
            _isDisposed = true;
            _current.Dispose();
        }

        _batch.Dispose();
        _store.Dispose();
    }

    private void ThrowIfTorn()
    {
        if (_isTorn)
        {
            throw new InvalidOperationException($"Record {_state.AppliedIndex} was only partially applied, so the replica accepts no further changes.");
        }
    }

    private bool TryShow([NotNullWhen(false)] out StoreFullException? full)
    {
        lock (_publishing)
        {
            try
            {
                _store.Write(_batch);
            }
            catch (StoreFullException exception)
            {
                full = exception;
                return false;
            }

            Show(_state);
            if (_state.Deferred.Count == 0)
            {
                ShowSettled();
            }

            if (HasSpace)
            {
                ShowSpace();
            }
        }

        full = null;
        return true;
    }

    private void Count()
    {
        if (_puts > 0)
        {
            Metrics.Puts.Add(_puts);
            Metrics.PutBytes.Add(_putBytes);
        }

        if (_deletes > 0)
        {
            Metrics.Deletes.Add(_deletes);
        }

        _puts = _putBytes = _deletes = 0;
    }

    private void Show(ReplicaState state)
    {
        var before = _current;
        _current = NewView(state);
        before.Dispose();
    }

    private ReplicaView NewView(ReplicaState state)
    {
        Interlocked.Increment(ref _openViews);
        return new ReplicaView(_store.Snapshot(), state, _counts, Metrics, _onViewFreed);
    }

    private void Apply(CommitsRecord record)
    {
        if (record.FirstRevision != _state.Revision + 1)
        {
            throw new InvalidOperationException($"Revision {record.FirstRevision} does not directly follow revision {_state.Revision}.");
        }

        var revision = _state.Revision;
        foreach (var commit in record.Commits)
        {
            revision++;
            var sub = 0;
            Effect[]? completed = null;
            for (var i = 0; i < commit.Count; i++)
            {
                var effect = commit[i];
                if (effect.Bulk is { } bulk)
                {
                    Defer(bulk, revision, sub);
                }
                else
                {
                    var previous = Apply(effect, revision, sub);
                    if (!ReferenceEquals(previous, effect.Previous))
                    {
                        completed ??= [.. commit];
                        completed[i] = effect with { Previous = previous };
                    }
                }

                sub += effect.Count;
            }

            _applied.Add(new AppliedCommit(revision, completed ?? commit, default));
        }

        foreach (var change in record.LeaseChanges)
        {
            _key.Clear();
            LeaseKey.Write(_key, change.Id);
            if (change.TtlSeconds == 0)
            {
                _batch.Delete(Family.Leases, _key.Written);
            }
            else
            {
                _value.Clear();
                _value.Varint(change.TtlSeconds);
                _batch.Put(Family.Leases, _key.Written, _value.Written);
            }
        }

        _state = _state with { Revision = revision };
    }

    /// <summary>Applies one change, and returns the version that it superseded, or null.</summary>
    private KeyValue? Apply(in Effect effect, long revision, int sub)
    {
        var key = effect.Pair.Key;
        if (_state.Deferred.Count > 0 && effect.PreviousModRevision == 0 && Newest(key) is { } hidden)
        {
            var by = DeferredDeletion.Find(_state.Deferred, key.Span, hidden.ModRevision, hidden.Lease);
            if (by < 0)
            {
                throw new InvalidOperationException($"Revision {revision} creates a key that has existed since revision {hidden.ModRevision}.");
            }

            MoveAhead(by, hidden);
        }

        _superseded.Clear();
        var previous = effect.PreviousModRevision != 0 ? Supersede(effect, revision) : null;
        _events.Put(revision, sub, effect.IsDelete, key.Span, effect.PreviousModRevision, _superseded.Written);
        Attach(key, previous?.Lease ?? 0, effect.Pair.Lease);

        if (effect.IsDelete)
        {
            _batch.Delete(Family.Latest, key.Span);
            _pending[key] = default;
            _deletes++;
        }
        else
        {
            var versionChain = _events.VersionChain;
            _value.Clear();
            LatestEntry.WriteVersionChain(_value, versionChain);
            KeyValueCodec.Write(_value, effect.Pair, sub);
            _batch.Put(Family.Latest, key.Span, _value.Written);
            _pending[key] = new Put(effect.Pair, sub, _versionChains.Written.Length, versionChain.Length);
            _versionChains.Bytes(versionChain);
            _puts++;
            _putBytes += key.Length + effect.Pair.Value.Length;
        }

        return previous;
    }

    private void Attach(ByteString key, long before, long now)
    {
        if (before == now)
        {
            return;
        }

        if (before != 0)
        {
            _key.Clear();
            LeaseKey.Write(_key, before, key.Span);
            _batch.Delete(Family.LeaseKeys, _key.Written);
        }

        if (now != 0)
        {
            _key.Clear();
            LeaseKey.Write(_key, now, key.Span);
            _batch.Put(Family.LeaseKeys, _key.Written, []);
        }
    }

    /// <summary>Loads the entry of the version that a change supersedes, and returns that version.</summary>
    private KeyValue Supersede(in Effect effect, long revision)
    {
        var key = effect.Pair.Key;
        TakeNewest(key);
        var stored = _superseded.Written.IsEmpty ? [] : LatestEntry.KeyValueOf(_superseded.Written);
        var modRevision = stored.IsEmpty ? 0 : KeyValueCodec.ReadModRevision(stored);
        return modRevision == effect.PreviousModRevision
            ? effect.Previous ?? KeyValueCodec.Read(stored, key)
            : throw new InvalidOperationException(
                $"Revision {revision} supersedes a version from revision {effect.PreviousModRevision}, but the replica holds {modRevision}.");
    }

    /// <summary>Loads the entry of a key's newest version, if it has one.</summary>
    private void TakeNewest(ByteString key)
    {
        _superseded.Clear();
        if (!_pending.TryGetValue(key, out var pending))
        {
            using var view = View();
            view.CopyNewest(key, _superseded);
        }
        else if (pending.Pair is not null)
        {
            LatestEntry.WriteVersionChain(_superseded, _versionChains.Written.Slice(pending.VersionChainStart, pending.VersionChainLength));
            KeyValueCodec.Write(_superseded, pending.Pair, pending.Sub);
        }
    }

    /// <summary>The newest version of a key, including one that a bulk deletion has not removed yet.</summary>
    private KeyValue? Newest(ByteString key)
    {
        if (_pending.TryGetValue(key, out var pending))
        {
            return pending.Pair;
        }

        using var view = View();
        return view.FindNewest(key);
    }

    /// <param name="Pair">The key's current version; null if it was deleted.</param>
    /// <param name="Sub">The sub-revision at which it was put.</param>
    /// <param name="VersionChainStart">The offset of its version chain in this batch's chain buffer.</param>
    /// <param name="VersionChainLength">The length of the version chain in bytes.</param>
    private readonly record struct Put(KeyValue? Pair, int Sub, int VersionChainStart, int VersionChainLength);
}
