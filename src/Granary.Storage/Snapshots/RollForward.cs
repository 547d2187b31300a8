using Granary.Storage.Replicas;
using Granary.Storage.Stores;

namespace Granary.Storage.Snapshots;

/// <summary>Applies later log records to a store that was restored from a snapshot. The result is again a store from which a server founds a new cluster.</summary>
/// <param name="store">The restored store. It is disposed with this object.</param>
/// <param name="loaded">The totals of the snapshot.</param>
public sealed class RollForward(IStore store, RestoredCounts loaded) : IDisposable
{
    private const int ChangesPerPublish = 1024;
    private const int BytesPerPublish = 512 << 10;

    private readonly Replica _replica = new(store, feedBytes: 0);
    private long _index;
    private long _changes;
    private long _unpublishedChanges;
    private long _unpublishedBytes;

    /// <summary>Applies the next record.</summary>
    /// <exception cref="InvalidOperationException">The record does not follow from the state.</exception>
    public void Apply(LogRecord record, int encodedBytes, CancellationToken cancellationToken)
    {
        // These describe the old cluster, and a snapshot has none of them either.
        if (record is TermRecord or PeerUrlsRecord or RangeChangeRecord)
        {
            return;
        }

        _replica.Apply(++_index, record);
        var changes = (record as CommitsRecord)?.Commits.Sum(static commit => commit.Sum(static effect => (long)effect.Count)) ?? 0;
        (_changes, _unpublishedChanges, _unpublishedBytes) = (_changes + changes, _unpublishedChanges + changes, _unpublishedBytes + encodedBytes);
        if (_unpublishedChanges >= ChangesPerPublish || _unpublishedBytes >= BytesPerPublish || _replica.HasDeferred)
        {
            Publish(cancellationToken);
        }
    }

    /// <summary>Makes the result durable. The parameters are those of <see cref="SnapshotLoad.Run(SnapshotFile, IStore, ulong, bool, Action{long}?, CancellationToken)"/>.</summary>
    /// <exception cref="SnapshotRefusedException">The revision would be too large.</exception>
    public RestoredCounts Complete(ulong bump, bool authOff, CancellationToken cancellationToken)
    {
        Publish(cancellationToken);
        using var view = _replica.View();
        var state = SnapshotLoad.Bumped(view.State with { AppliedIndex = 0 }, bump);
        var (auth, isAuthEnabled) = (state.Auth, state.Auth.IsEnabled && !authOff);
        using var batch = store.CreateBatch();
        state.Store(batch, new ByteWriter(), withRanges: false, withMembers: true);
        AuthRecords.PutState(batch, isAuthEnabled, auth.Revision, enabledAt: isAuthEnabled ? auth.Revision : 0);
        store.Write(batch);
        store.Flush();
        return new RestoredCounts(
            state.Revision, state.CompactedRevision, loaded.Records + _changes, view.Leases().LongCount(), auth.Users.Count, auth.Roles.Count, isAuthEnabled, state.Alarms.Count, loaded.Gaps);
    }

    public void Dispose() => _replica.Dispose();

    private void Publish(CancellationToken cancellationToken)
    {
        _replica.Publish();
        (_unpublishedChanges, _unpublishedBytes) = (0, 0);
        while (_replica.HasDeferred)
        {
            cancellationToken.ThrowIfCancellationRequested();
            _replica.ApplyDeferred();
            _replica.Publish();
        }
    }
}
