using Granary.Mvcc;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Plans which members have each store's replicas and its leader. It counts replicas, and ignores their sizes and loads.</summary>
/// <param name="state">The state to edit.</param>
/// <param name="active">The members that respond to the default store's leader.</param>
internal sealed class StorePlacement(ClusterState state, IReadOnlyCollection<ulong> active)
{
    // With fewer other replicas, removing one before its successor has joined would leave no copy to spare, or no quorum.
    private const int MinOthersForRebuild = 2;

    private readonly List<(string Store, ulong From, ulong To)> _moves = [];

    /// <summary>The planned moves. An added replica has no source, and a removed one no target.</summary>
    public IReadOnlyList<(string Store, ulong From, ulong To)> Moves => _moves;

    /// <summary>Why members cannot open another replica, as they have reported it.</summary>
    public IReadOnlyDictionary<ulong, string> Shortages { get; set; } = new Dictionary<ulong, string>();

    /// <summary>Whether a replica's host has reported it as open.</summary>
    public Func<ReplicaRow, bool> IsOpen { get; set; } = static _ => true;

    private IEnumerable<MemberRow> Hosts => state.Members.Where(static row => WhyNoHost(row) is null);

    public static int ReplicasOn(ClusterState state, ulong host) => state.LiveStores().Count(store => store.PlannedOn(host) is not null);

    /// <summary>Plans the replicas of a new store. Its founder leaves again unless its host is among the least used.</summary>
    public void Place(StoreRow store, bool isCountExact)
    {
        var founder = store.Replicas.Single();
        var count = isCountExact ? store.WantedReplicas : Math.Clamp(Hosts.Count(), 1, store.WantedReplicas);
        var chosen = Hosts.Where(row => WhyFull(row) is null)
            .OrderBy(row => (!active.Contains(row.Id), ReplicasOn(state, row.Id), row.Id != founder.Host))
            .Select(static row => row.Id).Take(count).ToList();
        if (chosen.Count < count || chosen.Count(active.Contains) <= count / 2)
        {
            var available = state.Members.Count(row => WhyNoTarget(row) is null);
            throw CatalogErrors.Refused($"the store needs {count} members, and {available} can take a replica{Obstacles(store: null)}");
        }

        founder.Phase = chosen.Contains(founder.Host) ? ReplicaPhase.Serving : ReplicaPhase.Replaced;
        store.Replicas.Add(chosen.Where(host => host != founder.Host).Select(NewReplica));
        store.LeaderHost = chosen.MinBy(LeadersOn);
    }

    /// <summary>Moves a replica. A move to the same member rebuilds it, and one back to its source cancels an unfinished move.</summary>
    public void Move(StoreRow store, MemberRow from, MemberRow to)
    {
        if (store.PlannedOn(from.Id) is not { } replica)
        {
            // A repeated request finds its move in progress or complete.
            if (store.PlannedOn(to.Id) is null)
            {
                throw CatalogErrors.Refused($"the store {store.Name} has no replica on {from.Name}");
            }
        }
        else if (from.Id == to.Id)
        {
            if (replica.HasDirectory && !TryRebuild(store, replica))
            {
                throw CatalogErrors.Refused(
                    $"a replica can be rebuilt only while {MinOthersForRebuild} others serve: move it to another member, " +
                    "or use `granary store recover`");
            }
        }
        else if ((WhyNotFor(store, to) ?? WhyNoTarget(to)) is { } reason)
        {
            throw CatalogErrors.Refused($"member {to.Name} cannot take a replica of {store.Name}: it {reason}");
        }
        else
        {
            Plan(store, from.Id, to.Id);
        }
    }

    /// <summary>Replaces a lost or damaged replica with a new one on its host. Returns false if the store cannot spare it.</summary>
    public bool TryRebuild(StoreRow store, ReplicaRow replica)
    {
        var others = store.Replicas.Where(other => other.Id != replica.Id && other.ServesClients()).ToList();
        var canBeSpared = replica.Phase == ReplicaPhase.Serving && others.Count >= MinOthersForRebuild && HaveQuorum(others);
        if (replica.Phase != ReplicaPhase.Joining && !canBeSpared)
        {
            return false;
        }

        replica.Phase = ReplicaPhase.Leaving;
        store.Replicas.Add(NewReplica(replica.Host));
        _moves.Add((store.Name, replica.Host, replica.Host));
        return true;
    }

    /// <summary>Moves all replicas away from a member, which then gets no new ones.</summary>
    /// <param name="mayReduce">Whether a store loses the replica if no other member can take it.</param>
    public void Drain(MemberRow member, bool mayReduce)
    {
        member.IsDrained = true;
        foreach (var store in state.LiveStores().Where(store => store.PlannedOn(member.Id) is not null))
        {
            var target = TargetFor(store);
            var hasOther = store.Replicas.Any(other => other.Host != member.Id && other.Phase == ReplicaPhase.Serving);
            if (target is null && !(mayReduce && hasOther))
            {
                var remedy = hasOther ? "Add a member, or pass --reduce to continue with fewer replicas" : "Add a member";
                throw CatalogErrors.Refused($"no member can take the replica of {store.Name}{Obstacles(store)}. {remedy}");
            }

            Plan(store, member.Id, target?.Id ?? 0);
            if (target is null)
            {
                RequireQuorum(store);
            }
        }
    }

    /// <summary>Adds or removes replicas until the store has the wanted number. Returns false if too few members can take one.</summary>
    public bool Resize(StoreRow store)
    {
        while (store.Planned().Count() > store.WantedReplicas)
        {
            var surplus = store.Planned()
                .MaxBy(replica => (replica.Phase == ReplicaPhase.Joining, !IsHealthy(replica), ReplicasOn(state, replica.Host)));
            Plan(store, surplus!.Host, to: 0);
            RequireQuorum(store);
        }

        while (store.Planned().Count() < store.WantedReplicas && TargetFor(store) is { } target)
        {
            Plan(store, from: 0, target.Id);
        }

        return store.Planned().Count() == store.WantedReplicas;
    }

    /// <summary>Adds missing replicas, and evens out replicas and leaders among the members that are up.</summary>
    public void Rebalance()
    {
        var stores = state.LiveStores().Where(static store => !store.IsForced && store.Replicas.Any(StoreRows.ServesClients)).ToList();
        stores.ForEach(store => Resize(store));
        while (TryEvenReplicas(stores))
        {
            // Each step lowers the sum of the squared counts, so the loop ends.
        }

        foreach (var store in stores.Where(static store => store.Planned().Any()))
        {
            store.LeaderEpoch++;
            if (store.PlannedOn(store.LeaderHost) is null)
            {
                ChooseLeader(store);
            }
        }

        while (state.Members.OrderByDescending(row => LeadersOn(row.Id)).Any(row => TryShedLeader(row.Id, LeadersOn(row.Id) - 2, [row.Id])))
        {
            // The same holds here.
        }
    }

    /// <summary>Lists why members cannot take a replica, in parentheses; empty if nothing prevents any.</summary>
    public string Obstacles(StoreRow? store)
    {
        var reasons = state.Members
            .Select(row => (row.Name, Reason: WhyNoTarget(row) ?? (store is null ? null : WhyNotFor(store, row))))
            .Where(static member => member.Reason is not null)
            .Select(static member => $"{(member.Name.Length > 0 ? member.Name : "a new member")} {member.Reason}").ToList();
        return reasons.Count == 0 ? "" : $" ({string.Join("; ", reasons)})";
    }

    private static ReplicaRow NewReplica(ulong host) => new() { Id = RandomId.New(), Host = host };

    private static string? WhyNoHost(MemberRow row) => row switch
    {
        { IsWitness: true } => "is a witness",
        { IsLeaving: true } => "is being removed",
        { IsDrained: true } => "is drained",
        { IsLearner: true, IsReadReplica: false } => "is a learner",
        { Hosting: null } or { Silo.Length: 0 } => "has not started",
        { Hosting.MaxStores: 0 } => "has --max-stores=0",
        _ => null,
    };

    private static string? WhyNotFor(StoreRow store, MemberRow row) => store.ReplicaOn(row.Id)?.Phase switch
    {
        null or ReplicaPhase.Replaced => null,
        ReplicaPhase.Leaving => "is still removing its earlier one",
        _ => "has one already",
    };

    private string? WhyFull(MemberRow row) => ReplicasOn(state, row.Id) >= row.Hosting.MaxStores
        ? $"has reached --max-stores={row.Hosting.MaxStores}"
        : Shortages.GetValueOrDefault(row.Id);

    private string? WhyNoTarget(MemberRow row) => WhyNoHost(row) ?? WhyFull(row) ?? (active.Contains(row.Id) ? null : "is down");

    // A joining replica counts, because no other leaves before it serves.
    private bool IsHealthy(ReplicaRow replica) =>
        active.Contains(replica.Host) && (replica.Phase == ReplicaPhase.Joining || IsOpen(replica));

    private bool HaveQuorum(List<ReplicaRow> replicas) => replicas.Count(IsHealthy) > replicas.Count / 2;

    // A leaving replica closes its connections immediately, but the leader would never remove it.
    private void RequireQuorum(StoreRow store)
    {
        if (!HaveQuorum([.. store.Planned()]))
        {
            throw CatalogErrors.Refused(
                $"the remaining replicas of {store.Name} would have no quorum: `granary store list {store.Name}` shows which have failed");
        }
    }

    private int LeadersOn(ulong host) => state.LiveStores().Count(store => store.LeaderHost == host);

    private MemberRow? TargetFor(StoreRow store) =>
        state.Members.Where(row => (WhyNotFor(store, row) ?? WhyNoTarget(row)) is null).MinBy(row => ReplicasOn(state, row.Id));

    private void Plan(StoreRow store, ulong from, ulong to)
    {
        // The recovery would remove a replica that joined before it was complete.
        if (store.IsForced)
        {
            throw CatalogErrors.Refused($"the store {store.Name} is being recovered: try again when it serves");
        }

        if (store.PlannedOn(from) is { } source)
        {
            source.Phase = source.Phase == ReplicaPhase.Joining ? ReplicaPhase.Leaving : ReplicaPhase.Replaced;
        }

        if (store.ReplicaOn(to) is { } returning)
        {
            returning.Phase = ReplicaPhase.Serving;
        }
        else if (to != 0)
        {
            store.Replicas.Add(NewReplica(to));
        }

        if (store.LeaderHost == from)
        {
            ChooseLeader(store);
        }

        _moves.Add((store.Name, from, to));
    }

    private void ChooseLeader(StoreRow store)
    {
        store.LeaderHost = store.Planned().MinBy(replica => (!active.Contains(replica.Host), LeadersOn(replica.Host)))!.Host;
        store.LeaderEpoch++;
    }

    private bool TryEvenReplicas(List<StoreRow> stores)
    {
        var hosts = Hosts.Where(row => active.Contains(row.Id)).Select(row => (Row: row, Count: ReplicasOn(state, row.Id)))
            .OrderBy(static host => host.Count).ToList();
        foreach (var (target, targetCount) in hosts.Where(host => WhyFull(host.Row) is null))
        {
            foreach (var (source, _) in hosts.Where(host => host.Count > targetCount + 1).Reverse())
            {
                // Spreading the moves over the stores lets more of them run concurrently.
                var movable = stores
                    .Where(store => store.ReplicaOn(source.Id) is { Phase: ReplicaPhase.Serving } && store.ReplicaOn(target.Id) is null);
                if (movable.MinBy(static store => store.Replicas.Count - store.WantedReplicas) is { } chosen)
                {
                    Plan(chosen, source.Id, target.Id);
                    return true;
                }
            }
        }

        return false;
    }

    // Passes one leadership on to a member that has at most so many, through others if the two share no store.
    private bool TryShedLeader(ulong from, int maxLeaders, HashSet<ulong> visited)
    {
        foreach (var store in state.LiveStores().Where(store => store.LeaderHost == from))
        {
            foreach (var host in store.Planned().Select(static replica => replica.Host).Where(active.Contains))
            {
                if (visited.Add(host) && (LeadersOn(host) <= maxLeaders || TryShedLeader(host, maxLeaders, visited)))
                {
                    store.LeaderHost = host;
                    return true;
                }
            }
        }

        return false;
    }
}
