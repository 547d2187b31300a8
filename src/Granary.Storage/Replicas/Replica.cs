using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using Granary.Storage.Replicas.Applying;
using Granary.Storage.Replicas.Feed;
using Granary.Storage.Replicas.Outcomes;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>
/// Owns a member's materialized state: exactly the log records up to its applied index, each applied once and in order. It does not evaluate requests. One
/// thread applies; any number read.
/// </summary>
/// <remarks>
/// A replica has two states. The applying thread changes the <see cref="StagedState"/>, through the <see cref="RecordApplier"/> and the
/// <see cref="DeletionCleanup"/>. Readers see only the <see cref="PublishedViews"/>. <see cref="Publish"/> writes the staged changes as one atomic batch and
/// then replaces the published view, so no reader sees part of a record.
/// </remarks>
public sealed class Replica : IDisposable
{
    // Above this, an exact scan replaces the estimate, so that a sampling error does not decide whether the store is full.
    private const double MaxEstimatedShareOfQuota = 0.8;

    // Eight standard errors below the estimate, for the largest values.
    private const double CertainShareOfEstimate = 0.5;

    private readonly IStore _store;
    private readonly KeyCounts _counts;
    private readonly PublishedViews _views;
    private readonly StagedState _staged;
    private readonly VersionWriter _versions;
    private readonly DeletionCleanup _cleanup;
    private readonly RecordApplier _applier;
    private readonly CleanupWaiters _waiters;

    // Held while the store and the view of it change together. Otherwise Refresh could combine a new snapshot with the old state.
    private readonly Lock _publishing = new();

    // Held while a replacement starts, and during each write of a physical compaction, which must not reach the new content.
    private readonly Lock _replacing = new();
    private volatile StoreContent _content = new(compactedRevision: -1);

    /// <param name="store">The store that holds the state.</param>
    /// <param name="feedBytes">The maximum size of the recent commits that are kept in memory for subscribers.</param>
    /// <param name="meters">The source of the replica's meter; null to publish no metrics.</param>
    /// <param name="backupBytes">The size of <see cref="RecentRecords"/>; null to keep none.</param>
    public Replica(IStore store, int feedBytes = 8 << 20, IMeterFactory? meters = null, long? backupBytes = null)
    {
        Metrics = new StorageMetrics(meters ?? NullMeterFactory.Instance);
        _store = store;
        _staged = new StagedState(store);
        _counts = new KeyCounts(_staged.State.Revision);
        Sizes = new StoreSizes(this, ViewAndThen);
        Quotas = new QuotaCounters(_staged.State.Limits, ViewAndThen);
        _views = new PublishedViews(store, _staged.State, _counts, Quotas, Metrics);
        _versions = new VersionWriter(_staged.Batch, _views);
        _cleanup = new DeletionCleanup(_staged, _versions, Pin);
        _applier = new RecordApplier(_staged, _versions, _cleanup, _views);
        _waiters = new CleanupWaiters(_views, _publishing);
        Feed = new CommitFeed(_staged.State.Revision, feedBytes);
        InFlight = new WritesInFlight(View);
        RecentRecords = backupBytes is { } bytes ? new RecordBuffer(State, bytes, TimeProvider.System) : null;
    }

    /// <summary>The compacted history that watchers still need. A compacted bulk deletion writes history only if it is pinned.</summary>
    public HistoryPin Pin { get; } = new(TimeProvider.System);

    /// <summary>
    /// Returns whether there is disk space for a bulk deletion's history, which is as large as its key-values. If the callback is null, space is assumed.
    /// </summary>
    public Func<bool>? HasSpaceForHistory { get; init; }

    /// <summary>Receives every applied record, for a backup.</summary>
    public RecordBuffer? RecentRecords { get; }

    /// <summary>The most recent commits. Each is added after it has become visible.</summary>
    public CommitFeed Feed { get; }

    public WritesInFlight InFlight { get; }

    /// <summary>Counts the size of the data, and estimates that of any prefix.</summary>
    public StoreSizes Sizes { get; }

    /// <summary>
    /// The bytes <see cref="StoreSizes.InUseBytes(long)">in use</see>. Null while they may include what no client can read: before the data
    /// is counted, while the store holds two copies, and until the keys of a compacted bulk deletion are removed.
    /// </summary>
    public long? SettledSizeBytes
    {
        get
        {
            var state = State;
            var hasCompactedDeletion = state.BulkDeletions.Count > 0 && state.BulkDeletions[0].Revision <= state.CompactedRevision;
            if (hasCompactedDeletion || _content.SharesStore || Sizes.RetainedBytes is not { } retained)
            {
                return null;
            }

            return StoreSizes.InUseBytes(retained, _store.SizeBytes);
        }
    }

    /// <summary>Counts the usage of the prefixes that have quotas.</summary>
    public QuotaCounters Quotas { get; }

    /// <summary>The state after the last published record.</summary>
    public ReplicaState State => _views.State;

    /// <summary>The number of open views; 1 when there are no readers.</summary>
    public int OpenViewCount => _views.OpenCount;

    /// <summary>Whether records were applied since the last <see cref="Publish"/>, all of them whole.</summary>
    public bool HasUnpublished => !_staged.IsTorn && _staged.State.AppliedIndex != State.AppliedIndex;

    /// <summary>Whether there is an unfinished bulk deletion.</summary>
    public bool HasBulkDeletions => _cleanup.Count > 0;

    /// <summary>
    /// Whether there is an unfinished bulk deletion and disk space for its history, so that <see cref="CleanUpBulkDeletion"/> can continue
    /// it.
    /// </summary>
    public bool CanCleanUpBulkDeletion => HasBulkDeletions && (!_cleanup.WritesHistory() || HasSpaceForHistory?.Invoke() != false);

    /// <summary>
    /// How many times to call <see cref="CleanUpBulkDeletion"/> between two groups of commits, so that commits cannot outpace it
    /// indefinitely.
    /// </summary>
    public int BulkDeletionSteps => _cleanup.StepsPerGroup;

    /// <summary>Whether a bulk deletion is waiting for disk space. It cannot finish until space is available or its history is compacted.</summary>
    public bool IsBulkDeletionBlocked => State.BulkDeletions.Count > 0 && HasSpaceForHistory?.Invoke() == false;

    /// <summary>The store, which is incomplete during <see cref="Replace"/>. Read it through a <see cref="View()"/>.</summary>
    public IStore Store => _store;

    /// <summary>Identifies the store's content since it was opened or last replaced. It changes before the view does.</summary>
    public StoreContent Content => _content;

    internal StorageMetrics Metrics { get; }

    /// <summary>
    /// The bytes that count toward the store's quota. A size that is not settled counts as 0, and an estimate as its lower bound, so that
    /// neither rejects a write that fits. An estimate near the quota requests an exact scan.
    /// </summary>
    public long ChargedBytes(long quotaBytes)
    {
        var isSampled = Sizes.IsSampled;
        var bytes = SettledSizeBytes ?? 0;
        if (isSampled && bytes > quotaBytes * MaxEstimatedShareOfQuota)
        {
            Sizes.RequestExactScan();
        }

        return isSampled ? (long)(bytes * CertainShareOfEstimate) : bytes;
    }

    /// <summary>Holds the current state until it is disposed.</summary>
    public ReplicaView View() => _views.Acquire();

    /// <summary>Applies the next record. Its changes are not visible until <see cref="Publish"/>.</summary>
    /// <exception cref="InvalidOperationException">The record does not follow from the state; the replica must stop.</exception>
    public void Apply(long index, LogRecord record, FullStoreRetry? retry = null)
    {
        _staged.ThrowIfTorn();
        if (index != _staged.State.AppliedIndex + 1)
        {
            throw new InvalidOperationException($"Record {index} does not directly follow the applied index {_staged.State.AppliedIndex}.");
        }

        if (record is OriginsRecord origins)
        {
            var revision = _staged.State.Revision;
            Apply(index, origins.Content, retry);
            InFlight.RecordOrigins(origins.Origins, index, revision);
            return;
        }

        if (record is CompactionRecord or RevisionBumpRecord && InFlight.NeedsHistory())
        {
            Publish(retry);
            InFlight.PinHistory(skipsRecords: false);
        }

        if (record is LeaseCheckpointRecord && _applier.LastLeaseChange > State.AppliedIndex)
        {
            Publish(retry);
        }

        if (HasBulkDeletions && record is CommitsRecord { HasBulkDeletion: true })
        {
            FinishExcessDeletions(retry);
        }

        _applier.Apply(index, record);
        RecentRecords?.Append(index, record, _staged.State);
        if (record is RevisionBumpRecord)
        {
            // The feed holds only consecutive revisions.
            Publish(retry);
            Feed.SkipTo(State.Revision);
        }
    }

    /// <summary>
    /// Removes the next keys of a bulk deletion from the store. The deletion has been visible since its commit, so readers see no change. <see cref="Publish"/>
    /// writes the step, and must be called before anything else is applied.
    /// </summary>
    /// <param name="maxChanges">The maximum number of keys, at least 1. Fewer are removed if their values are large.</param>
    public void CleanUpBulkDeletion(int maxChanges = DeletionCleanup.ChangesPerStep)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxChanges, 1);
        using var view = View();
        if (!ReferenceEquals(view.State, _staged.State))
        {
            throw new InvalidOperationException("Previously applied records must be published first.");
        }

        _cleanup.Step(view, maxChanges);
    }

    /// <summary>Makes all applied records visible atomically, and notifies the feed's subscribers.</summary>
    /// <param name="retry">Handles a full disk; null to throw.</param>
    /// <param name="span">The span of the commit, if a request in it is sampled.</param>
    /// <exception cref="InvalidOperationException">A record was applied in part only.</exception>
    public void Publish(FullStoreRetry? retry = null, ActivityContext span = default)
    {
        _staged.Seal();
        _versions.EndBatch();
        _counts.Add(_applier.Commits);
        while (!TryWriteBatch(out var full))
        {
            if (retry?.Invoke(full) is not true)
            {
                throw full;
            }
        }

        _versions.ReportCounts(Metrics);
        _applier.PublishCommits(Feed, span);
    }

    /// <summary>Replaces the whole content with a later state of the same log. Only the applying thread may call it.</summary>
    /// <remarks>
    /// Readers keep the old state meanwhile, because the published view is a snapshot of the store. Everything that was derived from the
    /// applied records is then reset, as if the replica had just been opened. Subscribers read the skipped commits from history.
    /// </remarks>
    /// <param name="fill">Rewrites the store. If it throws, the replica stays readable, but accepts no further changes.</param>
    /// <param name="retry">As for <see cref="Publish"/>.</param>
    public void Replace(Action<IStore> fill, FullStoreRetry? retry = null)
    {
        Publish(retry);
        InFlight.PinHistory(skipsRecords: true);
        _staged.BeginChange();
        var old = _content;
        lock (_replacing)
        {
            lock (_publishing)
            {
                old.IsDiscarded = true;
            }
        }

        fill(_store);
        using (var snapshot = _store.Snapshot())
        {
            _staged.State = ReplicaState.Load(snapshot);
        }

        _staged.EndChange();
        var state = _staged.State;
        _counts.Reset(state.Revision);
        RecentRecords?.Reset(state);
        lock (_publishing)
        {
            Sizes.Reset();
            _content = new StoreContent(state.CompactedRevision) { HasPredecessor = true };
            Quotas.Reset(state.Limits);
            _views.ReplaceContent(state);
            _waiters.OnPublished();
        }

        Feed.SkipTo(state.Revision);
        old.MarkReplaced();
    }

    /// <inheritdoc cref="CleanupWaiters.SettledView"/>
    public ValueTask<ReplicaView> SettledView(CancellationToken cancellationToken) => _waiters.SettledView(cancellationToken);

    /// <inheritdoc cref="CleanupWaiters.WaitForCapacity"/>
    public Task WaitForSpace() => _waiters.WaitForCapacity();

    /// <inheritdoc cref="CleanupWaiters.Stop"/>
    public void StopBulkDeletions(Exception reason) => _waiters.Stop(reason);

    /// <summary>Publishes the same state from a new snapshot, so that the old snapshot no longer pins removed data.</summary>
    public void Refresh()
    {
        lock (_publishing)
        {
            _views.ThrowIfDisposed();
            if (!_content.IsDiscarded)
            {
                _views.Replace(State);
            }
        }
    }

    /// <summary>Reclaims the disk space of deleted entries in some families, concurrently with requests. Slow.</summary>
    /// <remarks>With all families it leaves no garbage that is unpinned.</remarks>
    public void Reclaim(params Family[] families) => RewriteFiles(
        () => Array.ForEach(families, family => _store.Reclaim(family, isThorough: families.Length == Families.All.Length)));

    /// <summary>Removes all that was deleted from the store's files, concurrently with requests. It waits for older views. Slow.</summary>
    /// <exception cref="IOException">Some of it may remain; the data is unchanged.</exception>
    public void Erase(CancellationToken cancellationToken) => RewriteFiles(() => _store.Erase(cancellationToken));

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
        // Other threads may refresh the view at any time.
        lock (_publishing)
        {
            _views.Dispose();
        }

        _staged.Dispose();
        _store.Dispose();
    }

    /// <summary>Returns the published view, and the content that it shows.</summary>
    internal ReplicaView View(out StoreContent content)
    {
        lock (_publishing)
        {
            content = _content;
            return View();
        }
    }

    /// <summary>Writes a batch that changes nothing visible, unless the content from which it was derived has been discarded.</summary>
    internal bool TryWrite(IStoreBatch batch, StoreContent content)
    {
        lock (_replacing)
        {
            if (!content.IsDiscarded)
            {
                _store.Write(batch);
            }

            return !content.IsDiscarded;
        }
    }

    private void RewriteFiles(Action rewrite)
    {
        Metrics.RunningReclaims.Add(1);
        var start = Stopwatch.GetTimestamp();
        try
        {
            // Data that the current view still pins would not be reclaimed.
            _store.CatchUp();
            Refresh();
            rewrite();
        }
        finally
        {
            Metrics.RunningReclaims.Add(-1);
            Metrics.Reclaim.Record(Stopwatch.GetElapsedTime(start).TotalSeconds);
        }
    }

    private ReplicaView ViewAndThen(Action action)
    {
        lock (_publishing)
        {
            action();
            return View();
        }
    }

    private bool TryWriteBatch([NotNullWhen(false)] out StoreFullException? full)
    {
        lock (_publishing)
        {
            try
            {
                _store.Write(_staged.Batch);
            }
            catch (StoreFullException exception)
            {
                full = exception;
                return false;
            }

            // First, so that the counts are never older than a view.
            Quotas.Add(_versions.Changes, _staged.State.Limits);
            Sizes.Add(_versions.Changes, _applier.AddedLeases, _staged.State.CompactedRevision);
            _versions.Changes.Clear();
            _applier.AddedLeases = 0;
            _views.Replace(_staged.State);
            _waiters.OnPublished();
        }

        full = null;
        return true;
    }

    /// <summary>
    /// Before a new bulk deletion, finishes earlier ones as disk space allows: to stay within the limit, or for callers that wait for a state with none.
    /// </summary>
    private void FinishExcessDeletions(FullStoreRetry? retry)
    {
        var limit = _waiters.ReadLimit();
        if (_cleanup.Count < limit)
        {
            return;
        }

        Publish(retry);
        while (_cleanup.Count >= limit && CanCleanUpBulkDeletion)
        {
            CleanUpBulkDeletion();
            Publish(retry);
        }
    }
}
