using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Storage.Stores;
using Granary.Storage.Usage;

namespace Granary.Storage.Replicas;

/// <summary>Samples of a replica's current and superseded versions, from which the size of any prefix can be estimated. They are in memory only.</summary>
/// <remarks>
/// <see cref="Scan"/> reads one snapshot into the samples, while the applying thread already adds the changes after that snapshot. A key that has changed
/// since is remembered until the scan ends, so that the scan does not add its outdated version.
/// </remarks>
public sealed class StoreSizes
{
    private const int LiveCapacity = 1 << 15;
    private const int HistoryCapacity = 1 << 14;

    private readonly Func<Action, ReplicaView> _viewAndThen;
    private readonly Lock _gate = new();
    private SizeSample _live = new(LiveCapacity);
    private SizeSample _history = new(HistoryCapacity);

    // Not null during the scan.
    private HashSet<ulong>? _changedKeys;
    private volatile bool _isComplete;

    /// <param name="viewAndThen">Returns the published view, and runs an action before the next one is published.</param>
    internal StoreSizes(Func<Action, ReplicaView> viewAndThen) => _viewAndThen = viewAndThen;

    /// <summary>Whether <see cref="Scan"/> has finished. Until then, estimates are too low.</summary>
    public bool IsComplete => _isComplete;

    /// <summary>The estimated bytes of all current keys and values.</summary>
    public double LiveBytes
    {
        get
        {
            lock (_gate)
            {
                return _live.Bytes;
            }
        }
    }

    /// <summary>The current versions. Those of a bulk deletion count until its cleanup has removed them.</summary>
    public SizeSamples Live(ByteString prefix)
    {
        lock (_gate)
        {
            return new SizeSamples(_live.Read(prefix.Span), _isComplete && _live.IsExact);
        }
    }

    /// <summary>The superseded versions that are not compacted.</summary>
    public SizeSamples History(ByteString prefix)
    {
        lock (_gate)
        {
            return new SizeSamples(_history.Read(prefix.Span), _isComplete && _history.IsExact);
        }
    }

    /// <summary>Builds the samples from the whole store. Slow, but it blocks neither readers nor writers.</summary>
    public void Scan(CancellationToken cancellationToken)
    {
        using var view = _viewAndThen(() =>
        {
            lock (_gate)
            {
                (_live, _history, _changedKeys, _isComplete) = (new SizeSample(LiveCapacity), new SizeSample(HistoryCapacity), [], false);
            }
        });
        try
        {
            lock (_gate)
            {
                _history.DropUpTo(view.CompactedRevision);
            }

            ScanLive(view.Snapshot, cancellationToken);
            ScanHistory(view.Snapshot, view.CompactedRevision, cancellationToken);
            _isComplete = true;
        }
        finally
        {
            lock (_gate)
            {
                _changedKeys = null;
            }
        }
    }

    /// <summary>Adds the changes of a batch that is being published.</summary>
    internal void Add(List<VersionChange> changes, long compactedRevision)
    {
        lock (_gate)
        {
            if (!_isComplete && _changedKeys is null)
            {
                return;
            }

            _history.DropUpTo(compactedRevision);
            foreach (var change in changes)
            {
                Add(change);
            }

            // During the scan, a key that is not remembered as changed must stay below the threshold.
            if (_isComplete)
            {
                _live.Refill();
                _history.Refill();
            }
        }
    }

    private void Add(in VersionChange change)
    {
        var key = change.Key.Span;
        var hash = KeyComparer.LongHashOf(key);
        if (change.BytesBefore > 0)
        {
            _history.Offer(KeyComparer.LongHashOf(key, change.ModRevisionBefore), key, change.BytesBefore, change.Revision);
            if (_live.MayContain(hash, change.BytesBefore))
            {
                _changedKeys?.Add(hash);
                if (change.BytesAfter == 0 || !_live.MayContain(hash, change.BytesAfter))
                {
                    _live.Remove(hash);
                }
            }
        }

        if (change.BytesAfter > 0)
        {
            _live.Offer(hash, key, change.BytesAfter, long.MaxValue);
        }
    }

    private void ScanLive(IStoreSnapshot snapshot, CancellationToken cancellationToken)
    {
        using var cursor = snapshot.ScanOnce(Family.Latest);
        while (cursor.MoveOn(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var hash = KeyComparer.LongHashOf(cursor.Key);
            var bytes = cursor.Key.Length + KeyValueCodec.ValueLength(LatestEntry.KeyValueOf(cursor.Value));
            lock (_gate)
            {
                if (!_changedKeys!.Contains(hash))
                {
                    _live.Offer(hash, cursor.Key, bytes, long.MaxValue);
                }
            }
        }
    }

    // A superseded version is stored either with its event or in a history entry.
    private void ScanHistory(IStoreSnapshot snapshot, long compactedRevision, CancellationToken cancellationToken)
    {
        using (var events = snapshot.ScanOnce(Family.Events, StoredEvent.Key(compactedRevision + 1, 0)))
        {
            while (events.MoveOn(cancellationToken))
            {
                cancellationToken.ThrowIfCancellationRequested();
                var key = StoredEvent.Read(events.Value, out _, out _, out var previous);
                if (!previous.IsEmpty)
                {
                    OfferHistory(key, previous, StoredEvent.RevisionOf(events.Key));
                }
            }
        }

        using var history = snapshot.ScanOnce(Family.History);
        while (history.MoveOn(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (HistoryEntry.Read(history.Value) is { Pair.IsEmpty: false } entry)
            {
                OfferHistory(HistoryKey.Key(history.Key), entry.Pair, entry.End);
            }
        }
    }

    private void OfferHistory(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, long supersededAt)
    {
        var hash = KeyComparer.LongHashOf(key, KeyValueCodec.ReadModRevision(stored));
        lock (_gate)
        {
            _history.Offer(hash, key, key.Length + KeyValueCodec.ValueLength(stored), supersededAt);
        }
    }
}
