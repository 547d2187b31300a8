using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>One change of the catalog: the life cycle of its stores. A method that throws discards the whole change.</summary>
/// <param name="state">A copy of the default store's state.</param>
/// <param name="active">The members that respond to its leader.</param>
internal sealed class CatalogEdit(ClusterState state, IReadOnlyCollection<ulong> active)
{
    /// <summary>The limit on stores, including deleted ones. Each change replicates the whole catalog.</summary>
    public const int MaxStores = 1024;

    public ClusterState State => state;

    public StorePlacement Placement { get; } = new(state, active);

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
    public void Create(StoreRow store, bool isCountExact)
    {
        if (state.Stores.Any(other => other.Id == store.Id))
        {
            return;
        }

        if (state.Version < ClusterVersion.NamedStores)
        {
            throw CatalogErrors.Refused(
                $"named stores need cluster version {ClusterVersion.NamedStores}, but it is {state.Version}: " +
                "upgrade and start every member, without --hold-upgrade");
        }

        if (state.Stores.Count >= MaxStores)
        {
            throw CatalogErrors.Refused($"the cluster has {MaxStores} stores, including deleted ones, which is the limit: purge one");
        }

        RequireUnique(store);
        Placement.Place(store, isCountExact);
        state.Stores.Add(store);
    }

    public void RequireUnique(StoreRow store)
    {
        var others = state.LiveStores().Where(other => other.Id != store.Id).ToList();
        if (others.Exists(other => other.Name == store.Name))
        {
            throw CatalogErrors.Taken($"the store {store.Name} exists already");
        }

        if (store.Port != 0 && others.Find(other => other.Port == store.Port) is { } owner)
        {
            throw CatalogErrors.Refused($"port {store.Port} belongs to the store {owner.Name}: choose another");
        }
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
        foreach (var store in state.LiveStores())
        {
            var joining = store.Replicas.Where(static replica => replica.Phase == ReplicaPhase.Joining).ToList();
            var serving = store.Replicas.Count(static replica => replica.Phase == ReplicaPhase.Serving);
            store.IsReady |= serving > joining.Count && !joining.Exists(replica => active.Contains(replica.Host));
            if (joining.Count > 0)
            {
                continue;
            }

            foreach (var replaced in store.Replicas.Where(static replica => replica.Phase == ReplicaPhase.Replaced))
            {
                // Its successor's host may have been removed.
                replaced.Phase = serving > 0 ? ReplicaPhase.Leaving : ReplicaPhase.Serving;
            }
        }
    }
}
