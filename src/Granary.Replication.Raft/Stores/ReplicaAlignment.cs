using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Keeps a running replica's store in line with its row in the catalog.</summary>
/// <remarks>
/// <list type="number">
/// <item>A replica adds itself to the store, and is marked as serving only when it votes and has caught up.</item>
/// <item>The leader removes only replicas that are marked as leaving. That mark is final, so an outdated catalog does no harm.</item>
/// <item>A replica's row is dropped only after its removal is committed in the store. Only then does its host delete the files.</item>
/// </list>
/// Each step follows from the two states alone, so any member can repeat it after a crash.
/// </remarks>
internal sealed class ReplicaAlignment(StoreCatalog catalog, RaftEngine engine)
{
    private readonly RaftMember _member = engine.Member;
    private readonly LeaderPreference _leader = new(catalog.Host, engine);

    /// <summary>Completes when another step is due although the row has not changed.</summary>
    public Task Due => _leader.Due;

    /// <summary>Takes the next steps. Returns true if there are none until the row changes or <see cref="Due"/> completes.</summary>
    /// <exception cref="EngineUnavailableException">The store or the catalog has no leader.</exception>
    public async Task<bool> Step(StoreRow store, CancellationToken cancellationToken)
    {
        var leaving = store.Replicas.Where(static replica => replica.Phase == ReplicaPhase.Leaving).ToList();
        var isLeader = _member.RaftLeader.Won is not null;
        var isFounding = !store.IsReady && isLeader;
        var isJoining = store.Find(_member.Id) is { Phase: ReplicaPhase.Joining };
        if (isJoining && !_member.Log.Voters.Ids.Contains(_member.Id))
        {
            return false;
        }

        // A replaced replica stays while the others have no quorum. Any change of the catalog checks that again.
        var isRetiring = store.Replicas.Any(static replica => replica.Phase == ReplicaPhase.Replaced)
            && store.Replicas.All(static replica => replica.Phase != ReplicaPhase.Joining);
        if (isJoining || (store.IsForced && _member.Options.ForcesNewCluster) || isFounding || isRetiring)
        {
            var observed = isRetiring ? await catalog.Survey(port: 0, cancellationToken) : null;
            await catalog.Change(observed, MarkServing, cancellationToken);
        }

        foreach (var replica in isLeader ? leaving : [])
        {
            if (await TryRemove(store, replica.Id, cancellationToken))
            {
                await catalog.Change(edit => Drop(edit, replica.Id), cancellationToken);
            }
        }

        var unconfirmed = store.Replicas.Where(static replica => replica.IsVoteUnconfirmed).ToList();
        if (isLeader && unconfirmed.Exists(replica => _member.Log.Voters.Ids.Contains(replica.Id)))
        {
            // The read proves that this member is still the leader.
            var current = await _member.State.Read().WaitAsync(cancellationToken);
            await catalog.Change(edit => edit.State.FindStore(engine.ClusterId)?.ConfirmVotes(current.Voters), cancellationToken);
        }

        var isComplete = leaving.Count == 0 && unconfirmed.Count == 0 && store.IsReady && !isRetiring;
        return await _leader.Step(store, cancellationToken) && isComplete;
    }

    private void MarkServing(CatalogEdit edit)
    {
        if (edit.State.FindStore(engine.ClusterId) is { } store && store.Find(_member.Id) is { } own)
        {
            own.Phase = own.Phase == ReplicaPhase.Joining ? ReplicaPhase.Serving : own.Phase;
            store.IsForced &= _member.View.Known.Members.Count > 1;
        }
    }

    private void Drop(CatalogEdit edit, ulong id)
    {
        if (edit.State.FindStore(engine.ClusterId) is { } store && store.Find(id) is { Phase: ReplicaPhase.Leaving } replica)
        {
            store.Replicas.Remove(replica);
        }
    }

    // Returns true once the removal is committed.
    private async Task<bool> TryRemove(StoreRow store, ulong id, CancellationToken cancellationToken)
    {
        // A replica needs the log to complete its last calls.
        if (_member.View.Known.Find(id) is { IsLeaving: false } && await HasClients(id, cancellationToken))
        {
            return false;
        }

        var change = _member.State.Change((next, current) =>
        {
            if (next.Find(id) is { } row)
            {
                // One at a time, because the check holds only for the next configuration.
                row.IsLeaving |= !next.Members.Any(static other => other.IsLeaving) && KeepsQuorum(store, current, id);
            }
            else if (!next.Removed.Contains(id))
            {
                // It has not registered, and must not do so later.
                next.Removed.Add(id);
            }
        });
        return (await change.WaitAsync(cancellationToken)).Removed.Contains(id);
    }

    private static bool KeepsQuorum(StoreRow store, StateResult current, ulong leaving)
    {
        var remaining = current.Voters.Where(id => id != leaving && current.Cluster.Find(id) is { IsLeaving: false }).ToList();
        return VoteOrder.AllowsRemoval(store, remaining.Count, remaining.FindAll(current.Active.Contains));
    }

    private async Task<bool> HasClients(ulong id, CancellationToken cancellationToken) => id == _member.Id
        ? _member.Options.Host!.HasClients
        : await _member.Client.StatusOf(id, cancellationToken) is { HasClients: true };
}
