using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Replicas.Records;
using Reason = Granary.Protos.Admin.StoreCondition.Types.Reason;

namespace Granary.Replication.Raft.Stores;

/// <summary>One change of the catalog: the life cycle of its stores. A method that throws discards the whole change.</summary>
/// <param name="state">A copy of the default store's state.</param>
internal sealed class CatalogEdit(ClusterState state, MemberObservations observed)
{
    /// <summary>The limit on stores, including deleted ones. Each change replicates the whole catalog.</summary>
    public const int MaxStores = 1024;

    private readonly List<RetiredPort> _portsBefore = PortHistory.InUse(state);
    private readonly List<StoreRow> _accessBefore = [.. state.LiveStores().Select(AccessOf)];

    public ClusterState State => state;

    public StorePlacement Placement { get; } = new(state, observed);

    public StoreRow Store(string name) => state.FindStore(name) ?? throw CatalogErrors.NoStore(name);

    /// <summary>Finds a member by its name or its hexadecimal ID.</summary>
    public MemberRow Member(string name)
    {
        var matches = state.Members.Where(row => name.Length > 0 && (row.Name == name || $"{row.Id:x}" == name)).ToList();
        return matches switch
        {
            [var one] => one,
            [] => throw CatalogErrors.NotFound($"there is no member {CatalogErrors.Quoted(name)}: `etcdctl member list` shows all"),
            _ => throw CatalogErrors.Invalid($"several members are named {CatalogErrors.Quoted(name)}: use the ID of one"),
        };
    }

    /// <summary>Adds a store whose only replica is its founder, and plans the others.</summary>
    /// <param name="isCountExact">Whether it is an error if there are fewer members than wanted replicas.</param>
    /// <param name="sizeBytes">The size of the snapshot from which it starts.</param>
    public void Create(StoreRow store, bool isCountExact, long sizeBytes = 0)
    {
        state.RequireVersion(ClusterVersion.NamedStores, "named stores need");
        if (state.Stores.Count >= MaxStores)
        {
            throw CatalogErrors.Refused($"the cluster has {MaxStores} stores, including deleted ones, which is the limit: purge one");
        }

        Placement.Place(store, isCountExact, sizeBytes);
        state.Stores.Add(store);
    }

    /// <summary>Sets the number of replicas, and plans them.</summary>
    public void Resize(StoreRow store, int replicas)
    {
        // A caller may repeat the number with another setting, which must not fail because the store lacks members.
        var isPossible = Placement.CanChange(store) && store.Planned().Count() + Placement.TargetsFor(store).Count >= replicas;
        if (replicas == store.WantedReplicas && !isPossible)
        {
            return;
        }

        store.WantedReplicas = replicas;
        if (!Placement.Resize(store))
        {
            throw CatalogErrors.Refused($"too few members can take {replicas} replicas{Placement.Obstacles(store)}");
        }
    }

    /// <summary>Starts the moves that repair has decided on, and returns the stores' health before them.</summary>
    public ICollection<StoreHealth> Repair()
    {
        var stores = StoreHealth.Assess(state, observed).Values;
        foreach (var move in stores.SelectMany(static health => health.Repair?.Moves ?? []))
        {
            var store = Store(move.Store);
            if (store.PlannedOn(move.From) is { Phase: ReplicaPhase.Joining })
            {
                store.FailedTargets.Remove(move.From);
                store.FailedTargets.Add(move.From);
            }

            Placement.Plan(store, move.From, move.To);
        }

        return stores;
    }

    /// <summary>Continues a store that has no quorum from one member's replica.</summary>
    /// <param name="bump">Added to that replica's revision.</param>
    public void Recover(StoreRow store, MemberRow member, ulong bump)
    {
        var reason = StoreHealth.Assess(state, observed)[store.Id].Condition.Reason;
        if (reason is not (Reason.NoQuorum or Reason.NoReplica or Reason.Recovering))
        {
            throw CatalogErrors.Refused($"the store {store.Name} has a quorum: replace its lost replicas with `granary store move`");
        }

        if (store.ReplicaOn(member.Id) is not { } survivor || !LostQuorum.CanRecoverFrom(survivor, observed))
        {
            var remedy = LostQuorum.Remedy(state, store, observed);
            throw CatalogErrors.Refused($"member {member.Name} runs no complete replica of {store.Name}: {remedy}");
        }

        if (bump > 0)
        {
            state.RequireVersion(ClusterVersion.StoreRepair, "--bump-revision needs");
            var revision = observed.ReportOf(survivor)!.Revision;
            store.RecoveryRevision = bump <= (ulong)Math.Max(0, RevisionBumpRecord.MaxRevision - revision)
                ? revision + (long)bump
                : throw CatalogErrors.Invalid($"the revision {revision} cannot be increased by {bump}");
        }

        store.TryForce(member.Id);
    }

    /// <summary>Removes stores, and lets the members delete their files.</summary>
    public void Purge(Func<StoreRow, bool> isDue)
    {
        foreach (var store in state.Stores.Where(isDue).ToList())
        {
            state.Stores.Remove(store);
            state.PurgedStores.Add(store.Id);
        }

        // A member that is down for longer keeps the files, and reports them.
        while (state.PurgedStores.Count > MaxStores)
        {
            state.PurgedStores.RemoveAt(0);
        }
    }

    /// <summary>Takes the steps that follow from the replicas' phases. It ends every change.</summary>
    public void Advance()
    {
        PortHistory.Retire(state, _portsBefore);
        if (HasAccessChanged())
        {
            state.AccessSequence = state.Sequence + 1;
        }

        foreach (var store in state.LiveStores())
        {
            if (!store.IsMoving())
            {
                store.FailedTargets.Clear();
            }

            var joining = store.Replicas.Where(static replica => replica.Phase == ReplicaPhase.Joining).ToList();
            var serving = store.Replicas.Count(static replica => replica.Phase == ReplicaPhase.Serving);
            store.IsReady |= serving > joining.Count && !joining.Exists(replica => observed.IsUp(replica.Host));
            if (joining.Count > 0 || (serving > 0 && !observed.CanPlannedTakeOver(store)))
            {
                continue;
            }

            foreach (var replaced in store.Replicas.Where(static replica => replica.Phase == ReplicaPhase.Replaced))
            {
                if (serving > 0)
                {
                    replaced.Phase = ReplicaPhase.Leaving;
                }
                else
                {
                    // Its successor's host has been removed.
                    replaced.Reinstate();
                }
            }
        }
    }

    private static StoreRow AccessOf(StoreRow store) =>
        new() { Id = store.Id, Port = store.Port, TrustedCas = { store.TrustedCas }, AllowedClients = { store.AllowedClients } };

    // A new store withdraws access only by its own CAs, whose clients no other store admits from then on.
    private bool HasAccessChanged()
    {
        var now = state.LiveStores().Select(AccessOf).ToList();
        return _accessBefore.Except(now).Any() || now.Except(_accessBefore).Any(static added => added.TrustedCas.Count > 0);
    }
}
