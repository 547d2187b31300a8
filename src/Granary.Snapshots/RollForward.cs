using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;

namespace Granary.Snapshots;

/// <summary>Applies later log records to a store that was restored from a snapshot. The result is again a store from which a server founds a new cluster.</summary>
/// <remarks>
/// Most of the time goes into looking up the versions that the records supersede. Records are therefore applied in groups, whose keys are first loaded into the
/// store's value cache, in key order and on all CPUs.
/// </remarks>
public sealed class RollForward : IDisposable
{
    /// <summary>The <see cref="RocksStoreOptions.ValueCacheBytes"/> that a group needs.</summary>
    public const long ValueCacheBytes = 4 * BytesPerGroup;

    private const int BytesPerGroup = 12 << 20;
    private const int ChangesPerGroup = 32_768;
    private const int ChangesPerPublish = 1024;
    private const int BytesPerPublish = 512 << 10;
    private const int TableBytes = 4 << 20;

    private readonly RestoredCounts _loaded;
    private readonly Replica _replica;
    private readonly List<(LogRecord Record, int Changes, int Bytes)> _group = [];
    private (long Changes, long Bytes) _groupSize;
    private long _index;
    private long _changes;

    /// <param name="store">The restored store. It is disposed with this object.</param>
    /// <param name="loaded">The totals of the snapshot.</param>
    public RollForward(RocksStore store, RestoredCounts loaded)
    {
        _loaded = loaded;
        _replica = new Replica(new WriteBufferStore(store, TableBytes), feedBytes: 0);
    }

    /// <summary>Raises the revision of a store that was loaded from a snapshot, if it is an application's. It disposes the store.</summary>
    public static RestoredCounts Finish(RocksStore store, RestoredCounts loaded, RevisionRaise raise, CancellationToken cancellationToken)
    {
        using (store)
        {
            if (!RevisionRaise.HasApplication(store))
            {
                return loaded;
            }

            using var replay = new RollForward(store, loaded);
            return replay.Complete(bump: 0, authOff: false, raise, cancellationToken);
        }
    }

    /// <summary>Adds the next record, which is applied by <see cref="Flush"/> at the latest.</summary>
    /// <exception cref="InvalidOperationException">A record does not follow from the state.</exception>
    public void Add(LogRecord record, int encodedBytes, CancellationToken cancellationToken)
    {
        // These describe the old cluster, and a snapshot has none of them either.
        if (record is TermRecord or PeerUrlsRecord or RangeChangeRecord)
        {
            return;
        }

        var changes = EffectsOf(record).Count();
        _group.Add((record, changes, encodedBytes));
        _groupSize = (_groupSize.Changes + changes + 1, _groupSize.Bytes + encodedBytes);
        if (_groupSize.Changes >= ChangesPerGroup || _groupSize.Bytes >= BytesPerGroup)
        {
            Flush(cancellationToken);
        }
    }

    /// <summary>Applies the records that have been added.</summary>
    /// <exception cref="InvalidOperationException">A record does not follow from the state.</exception>
    public void Flush(CancellationToken cancellationToken)
    {
        Preload();
        var unpublished = (Changes: 0, Bytes: 0L);
        foreach (var (record, changes, bytes) in _group)
        {
            _replica.Apply(++_index, record);
            _changes += EffectsOf(record).Sum(static effect => (long)effect.Count);
            unpublished = (unpublished.Changes + changes, unpublished.Bytes + bytes);
            if (unpublished.Changes >= ChangesPerPublish || unpublished.Bytes >= BytesPerPublish || _replica.HasBulkDeletions)
            {
                Publish(cancellationToken);
                unpublished = default;
            }
        }

        Publish(cancellationToken);
        _group.Clear();
        _groupSize = default;
    }

    /// <summary>Makes the result durable. The parameters are those of <see cref="SnapshotLoad.Run(SnapshotFile, IStore, ulong, bool, Action{long}?, CancellationToken)"/>.</summary>
    /// <exception cref="SnapshotRefusedException">The revision would be too large.</exception>
    public RestoredCounts Complete(ulong bump, bool authOff, RevisionRaise? raise, CancellationToken cancellationToken)
    {
        Flush(cancellationToken);
        if (raise is not null && (raise.IsOfApplication || RevisionRaise.HasApplication(_replica.Store)))
        {
            Raise(raise.After(SnapshotLoad.Bumped(_replica.State, bump).Revision), cancellationToken);
            bump = 0;
        }

        var store = _replica.Store;
        using var view = _replica.View();
        var state = SnapshotLoad.Bumped(view.State with { AppliedIndex = 0 }, bump);
        var (auth, isAuthEnabled) = (state.Auth, state.Auth.IsEnabled && !authOff);
        using var batch = store.CreateBatch();
        state.Store(batch, new ByteWriter(), withRanges: false, withMembers: true);
        AuthRecords.PutState(batch, isAuthEnabled, auth.Revision, enabledAt: isAuthEnabled ? auth.Revision : 0);
        store.Write(batch);
        store.Flush();
        return new RestoredCounts(
            state.Revision, state.CompactedRevision, _loaded.Records + _changes, view.Leases().LongCount(), auth.Users.Count, auth.Roles.Count, isAuthEnabled, state.Alarms.Count, _loaded.Gaps);
    }

    public void Dispose() => _replica.Dispose();

    private static IEnumerable<Effect> EffectsOf(LogRecord record) => (record as CommitsRecord)?.Commits.SelectMany(static commit => commit) ?? [];

    private void Raise(long revision, CancellationToken cancellationToken)
    {
        Protos.KeyValue? earlier;
        using (var view = _replica.View())
        {
            earlier = view.Find(OrleansKeys.Restored, view.Revision);
        }

        var next = revision + 1;
        var marker = new Protos.KeyValue
        {
            Key = OrleansKeys.Restored,
            CreateRevision = earlier?.CreateRevision ?? next,
            ModRevision = next,
            Version = (earlier?.Version ?? 0) + 1,
        };
        _replica.Apply(++_index, new RevisionBumpRecord(revision));
        Publish(cancellationToken);
        _replica.Apply(++_index, new CommitsRecord(next, [[new Effect(IsDelete: false, marker, earlier?.ModRevision ?? 0, earlier)]], []));
        Publish(cancellationToken);
    }

    private void Preload()
    {
        var keys = _group.SelectMany(static entry => EffectsOf(entry.Record)).Where(static effect => effect.PreviousModRevision != 0)
            .Select(static effect => effect.KeyValue.Key).ToList();
        keys.Sort(KeyComparer.Instance);

        // Only a view that has no write buffered before it can fill the cache.
        _replica.Store.CatchUp();
        _replica.Refresh();
        using var view = _replica.View();

        // Unlike Parallel.ForEach, this does not wrap an exception of the store.
        Parallel.ForEachAsync(keys.Chunk(ChangesPerPublish), (chunk, _) =>
        {
            Array.ForEach(chunk, view.Preload);
            return ValueTask.CompletedTask;
        }).GetAwaiter().GetResult();
    }

    private void Publish(CancellationToken cancellationToken)
    {
        _replica.Publish();
        cancellationToken.ThrowIfCancellationRequested();
        while (_replica.HasBulkDeletions)
        {
            cancellationToken.ThrowIfCancellationRequested();
            _replica.CleanUpBulkDeletion();
            _replica.Publish();
        }
    }
}
