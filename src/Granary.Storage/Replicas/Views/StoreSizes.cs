using System.IO.Hashing;
using Google.Protobuf;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;
using Granary.Storage.Usage;

namespace Granary.Storage.Replicas.Views;

/// <summary>
/// The size of a replica's data, and samples of its current and superseded versions, from which the size of any prefix can be estimated.
/// They are in memory, and <see cref="SavedSizes"/> keeps them over a stop.
/// </summary>
/// <remarks>
/// <see cref="Scan"/> reads one snapshot into the samples, while the applying thread already adds the changes after that snapshot. A key that has changed
/// since is remembered until the scan ends, so that the scan does not add its outdated version.
/// </remarks>
public sealed class StoreSizes
{
    private const int LiveCapacity = 1 << 15;
    private const int HistoryCapacity = 1 << 14;

    private readonly Replica _replica;
    private readonly TaskCompletionSource _exactScanRequested = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Func<Action, ReplicaView> _viewAndThen;
    private readonly Lock _gate = new();
    private SizeSample _live = new(LiveCapacity);
    private SizeSample _history = new(HistoryCapacity);

    // Null until a scan of the current content has started.
    private volatile RetainedData? _retained;

    // Not null during the scan.
    private HashSet<ulong>? _changedKeys;
    private volatile bool _isComplete;
    private BlobSampling _blobs;
    private long _seed = Random.Shared.NextInt64();

    /// <param name="replica">The replica that owns this instance.</param>
    /// <param name="viewAndThen">Returns the published view, and runs an action before the next one is published.</param>
    internal StoreSizes(Replica replica, Func<Action, ReplicaView> viewAndThen)
    {
        _replica = replica;
        _viewAndThen = viewAndThen;
    }

    /// <summary>Whether the last scan skips most large values, so that <see cref="RetainedBytes"/> is an estimate.</summary>
    public bool IsSampled
    {
        get
        {
            lock (_gate)
            {
                return !_blobs.IsExact;
            }
        }
    }

    /// <summary>Completes once an estimate is no longer good enough. Every later scan reads all values.</summary>
    public Task ExactScanRequested => _exactScanRequested.Task;

    /// <summary>Whether <see cref="Scan"/> has finished. Until then, estimates are too low.</summary>
    public bool IsComplete => _isComplete;

    /// <inheritdoc cref="RetainedData"/>
    /// <value>Null until <see cref="Scan"/> has counted the current content.</value>
    public long? RetainedBytes => _retained is { IsComplete: true } retained ? retained.Bytes : null;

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

    /// <summary>
    /// The part of the store's size that is not garbage; all of it until the data is counted. Data that compresses well counts for no more
    /// than the space that it takes.
    /// </summary>
    /// <param name="storeBytes">The <see cref="IStore.SizeBytes"/> of the replica's store.</param>
    public long InUseBytes(long storeBytes) => RetainedBytes is { } retained ? InUseBytes(retained, storeBytes) : storeBytes;

    /// <summary>The same for a known <see cref="RetainedBytes"/>.</summary>
    internal static long InUseBytes(long retainedBytes, long storeBytes) => Math.Min(IStore.MinSizeBytes + retainedBytes, storeBytes);

    /// <summary>The current versions. Those of a bulk deletion count until its cleanup has removed them.</summary>
    public SizeSamples Live(ByteString prefix)
    {
        lock (_gate)
        {
            return new SizeSamples(_live.Read(prefix.Span), _isComplete && _blobs.IsExact && _live.IsExact);
        }
    }

    /// <summary>The superseded versions that are not compacted.</summary>
    public SizeSamples History(ByteString prefix)
    {
        lock (_gate)
        {
            return new SizeSamples(_history.Read(prefix.Span), _isComplete && _blobs.IsExact && _history.IsExact);
        }
    }

    /// <summary>Completes <see cref="ExactScanRequested"/>.</summary>
    internal void RequestExactScan() => _exactScanRequested.TrySetResult();

    /// <summary>Builds the samples from the whole store. Slow, but it blocks neither readers nor writers.</summary>
    public void Scan(CancellationToken cancellationToken) =>
        ScanWithWeight(ExactScanRequested.IsCompleted ? 1 : BlobSampling.WeightFor(_replica.Store.Statistics.BlobBytes), cancellationToken);

    /// <summary>Like <see cref="Scan"/>, with a given <see cref="BlobSampling.Weight"/>.</summary>
    internal void ScanWithWeight(int blobWeight, CancellationToken cancellationToken)
    {
        var retained = new RetainedData();
        using var view = _viewAndThen(() =>
        {
            lock (_gate)
            {
                (_live, _history, _changedKeys, _isComplete) = (new SizeSample(LiveCapacity), new SizeSample(HistoryCapacity), [], false);
                _retained = retained;
                _blobs = new BlobSampling(blobWeight, _replica.State.Revision);
            }
        });
        try
        {
            lock (_gate)
            {
                _history.DropUpTo(view.CompactedRevision);
                retained.Compact(view.CompactedRevision);
            }

            ScanLive(view.Snapshot, retained, cancellationToken);
            ScanHistory(view.Snapshot, view.CompactedRevision, retained, cancellationToken);
            ScanLeases(view.Snapshot, retained, cancellationToken);
            retained.IsComplete = true;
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

    /// <summary>Returns false if a scan would know more. No change may be published meanwhile.</summary>
    internal bool TryWrite(ByteWriter target)
    {
        lock (_gate)
        {
            if (!_isComplete || !_blobs.IsExact || _retained is not { IsComplete: true } retained)
            {
                return false;
            }

            target.Int64BigEndian(_seed);
            retained.Write(target);
            _live.Write(target);
            _history.Write(target);
            return true;
        }
    }

    /// <summary>Takes what <see cref="TryWrite"/> has written for the same state, instead of a scan.</summary>
    internal void Read(ref ByteReader source)
    {
        lock (_gate)
        {
            _seed = source.Int64BigEndian();
            _retained = RetainedData.Read(ref source);
            _live = SizeSample.Read(ref source, LiveCapacity);
            _history = SizeSample.Read(ref source, HistoryCapacity);
            _isComplete = true;
        }
    }

    /// <summary>Forgets the size of the data, because the content is replaced. The next <see cref="Scan"/> counts it again.</summary>
    internal void Reset() => _retained = null;

    /// <summary>Adds the changes of a batch that is being published.</summary>
    internal void Add(List<VersionChange> changes, long addedLeases, long compactedRevision)
    {
        lock (_gate)
        {
            if (!_isComplete && _changedKeys is null)
            {
                return;
            }

            var retained = _retained;
            retained?.Compact(compactedRevision);
            retained?.AddLeases(addedLeases);
            _history.DropUpTo(compactedRevision);
            foreach (var change in changes)
            {
                var counted = _blobs.Counted(change);
                retained?.Add(counted);
                Add(counted);
            }

            // During the scan, a key that is not remembered as changed must stay below the threshold.
            if (_isComplete)
            {
                _live.Refill();
                _history.Refill();
            }
        }
    }

    private ulong HashOf(ReadOnlySpan<byte> key, long salt = 0) => XxHash3.HashToUInt64(key, _seed + salt);

    private void Add(in VersionChange change)
    {
        var key = change.Key.Span;
        var hash = HashOf(key);
        if (change.BytesBefore > 0)
        {
            _history.Offer(HashOf(key, change.ModRevisionBefore), key, change.BytesBefore, change.Revision);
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

    private void ScanLive(IStoreSnapshot snapshot, RetainedData retained, CancellationToken cancellationToken)
    {
        var buffer = new ByteWriter();
        using var cursor = _blobs.Scan(snapshot, Family.Latest);
        while (cursor.MoveOn(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var hash = HashOf(cursor.Key);
            var stored = cursor.Value.IsEmpty ? _blobs.Read(snapshot, Family.Latest, cursor.Key, buffer) : cursor.Value;
            var valueBytes = stored.IsEmpty ? BlobSampling.MinValueBytes : KeyValueCodec.ValueLength(LatestEntry.KeyValueOf(stored));
            var bytes = _blobs.Counted(cursor.Key, cursor.Key.Length + valueBytes);
            lock (_gate)
            {
                retained.AddCurrent(bytes);
                if (!_changedKeys!.Contains(hash))
                {
                    _live.Offer(hash, cursor.Key, bytes, long.MaxValue);
                }
            }
        }
    }

    // A superseded version is stored either with its event or in a history entry.
    private void ScanHistory(IStoreSnapshot snapshot, long compactedRevision, RetainedData retained, CancellationToken cancellationToken)
    {
        using (var events = snapshot.ScanOnce(Family.Events, StoredEvent.Key(compactedRevision + 1, 0)))
        {
            while (events.MoveOn(cancellationToken))
            {
                cancellationToken.ThrowIfCancellationRequested();
                var key = StoredEvent.Read(events.Value, out _, out _, out var previous);
                if (!previous.IsEmpty)
                {
                    AddSuperseded(key, previous, StoredEvent.RevisionOf(events.Key), retained, isBlob: false);
                }
            }
        }

        var buffer = new ByteWriter();
        using var history = _blobs.Scan(snapshot, Family.History);
        while (history.MoveOn(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var isBlob = history.Value.IsEmpty;
            var stored = isBlob ? _blobs.Read(snapshot, Family.History, history.Key, buffer) : history.Value;
            if (!stored.IsEmpty && HistoryEntry.Read(stored) is { KeyValue.IsEmpty: false } entry)
            {
                AddSuperseded(HistoryKey.Key(history.Key), entry.KeyValue, entry.End, retained, isBlob);
            }
        }
    }

    private void ScanLeases(IStoreSnapshot snapshot, RetainedData retained, CancellationToken cancellationToken)
    {
        using var leases = snapshot.ScanOnce(Family.Leases);
        var count = 0L;
        while (leases.MoveOn(cancellationToken))
        {
            count++;
        }

        lock (_gate)
        {
            retained.AddLeases(count);
        }
    }

    private void AddSuperseded(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, long supersededAt, RetainedData retained, bool isBlob)
    {
        var hash = HashOf(key, KeyValueCodec.ReadModRevision(stored));
        var bytes = key.Length + KeyValueCodec.ValueLength(stored);
        bytes = isBlob ? _blobs.Weighted(bytes) : bytes;
        lock (_gate)
        {
            retained.AddSuperseded(bytes, supersededAt);
            _history.Offer(hash, key, bytes, supersededAt);
        }
    }
}
