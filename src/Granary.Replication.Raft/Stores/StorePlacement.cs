using Granary.Mvcc;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Plans which members have each store's replicas and its leader.</summary>
/// <remarks>Among the members with enough disk space, it spreads a store over the zones first, and then evens out their counts.</remarks>
/// <param name="state">The state to edit.</param>
internal sealed class StorePlacement(ClusterState state, MemberObservations observed)
{
    // With fewer other replicas, removing one before its successor has joined would leave no copy to spare, or no quorum.
    private const int MinOthersForRebuild = 2;

    private readonly List<ReplicaMove> _moves = [];

    // The planned replicas by member; null after a change.
    private Dictionary<ulong, int>? _counts;

    // The sizes of the stores that each member has yet to receive; null after a change.
    private ILookup<ulong, long>? _arriving;

    public IReadOnlyList<ReplicaMove> Moves => _moves;

    private IEnumerable<MemberRow> Hosts => state.Members.Where(static row => WhyNoHost(row) is null);

    public int ReplicasOn(ulong host)
    {
        _counts ??= state.LiveStores().SelectMany(StoreRows.Planned).CountBy(static replica => replica.Host).ToDictionary();
        return _counts.GetValueOrDefault(host);
    }

    /// <summary>Whether a move of a store's replicas could complete.</summary>
    public bool CanChange(StoreRow store) => !store.IsForced && observed.HasQuorum(store);

    /// <summary>The members that can take a replica, best first.</summary>
    /// <param name="from">The member whose replica it replaces; 0 for none.</param>
    public List<MemberRow> TargetsFor(StoreRow store, ulong from = 0) =>
    [
        .. state.Members.Where(row => (WhyNotFor(store, row) ?? WhyNoTarget(row)) is null)
            .Where(row => store.ReplicaOn(row.Id) is not { } replaced || observed.IsReliable(replaced))
            .OrderBy(row => (store.FailedTargets.IndexOf(row.Id), InZoneOf(row.Id, store, except: from), ReplicasOn(row.Id))),
    ];

    /// <summary>Plans the replicas of a new store. Its founder leaves again unless its host is among the least used.</summary>
    public void Place(StoreRow store, bool isCountExact, long sizeBytes)
    {
        var founder = store.Replicas.Single();
        var count = isCountExact ? store.WantedReplicas : Math.Clamp(Hosts.Count(), 1, store.WantedReplicas);
        var candidates = Hosts.Where(row => (WhyFull(row) ?? WhyTooSmallHere(row)) is null).Select(static row => row.Id).ToList();
        List<ulong> chosen = [];
        while (chosen.Count < Math.Min(count, candidates.Count))
        {
            chosen.Add(candidates.Except(chosen)
                .MinBy(host => (!observed.IsUp(host), InZoneOf(host, chosen), ReplicasOn(host), host != founder.Host)));
        }

        if (chosen.Count < count || chosen.Count(observed.IsUp) <= count / 2)
        {
            var available = candidates.Count(observed.IsUp);
            var obstacles = Obstacles(WhyTooSmallHere);
            throw CatalogErrors.Refused($"the store needs {count} members, and {available} can take a replica{obstacles}");
        }

        founder.Phase = chosen.Contains(founder.Host) ? ReplicaPhase.Serving : ReplicaPhase.Replaced;
        store.Replicas.Add(chosen.Where(host => host != founder.Host).Select(host => NewReplica(host, sizeBytes)));
        store.LeaderHost = chosen.MinBy(LeadersOn);
        _counts = null;
        _arriving = null;

        string? WhyTooSmallHere(MemberRow row) => row.Id == founder.Host ? null : WhyTooSmall(row, sizeBytes);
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
            var size = observed.SizeOf(store);
            var shortage = WhyTooSmall(to, size, freedBytes: size);
            if (replica.HasDirectory && !observed.IsArriving(replica) && shortage is not null)
            {
                throw CatalogErrors.Refused($"member {to.Name} {shortage}: correct that, or move the replica to another member");
            }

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
        var others = store.Voters().Count(other => other.Id != replica.Id && observed.IsServing(other));
        var canBeSpared = replica.Phase == ReplicaPhase.Serving && others >= MinOthersForRebuild;
        if (replica.Phase != ReplicaPhase.Joining && !canBeSpared)
        {
            return false;
        }

        replica.Phase = ReplicaPhase.Leaving;
        store.Replicas.Add(NewReplica(replica.Host, observed.SizeOf(store)));
        _moves.Add(new(store.Name, replica.Host, replica.Host));
        return true;
    }

    /// <summary>Moves all replicas away from a member, which then gets no new ones.</summary>
    /// <param name="mayReduce">Whether a store loses the replica if no other member can take it.</param>
    public void Drain(MemberRow member, bool mayReduce)
    {
        member.IsDrained = true;
        var hosted = state.LiveStores().Where(store => store.PlannedOn(member.Id) is not null).ToList();
        if (hosted is [var first, ..] && !hosted.Exists(observed.HasQuorum))
        {
            throw CatalogErrors.Refused($"the store {first.Name} has no quorum: {LostQuorum.Remedy(state, first, observed)}");
        }

        // A store without a quorum keeps its replica, and must not hold up the others.
        foreach (var store in hosted.Where(observed.HasQuorum))
        {
            var target = TargetsFor(store, member.Id).FirstOrDefault();
            var hasOther = store.Replicas.Any(other => other.Host != member.Id && other.Phase == ReplicaPhase.Serving);
            if (target is null && !(mayReduce && hasOther))
            {
                var remedy = hasOther ? "Add a member, or pass --reduce to continue with fewer replicas" : "Add a member";
                throw CatalogErrors.Refused($"no member can take the replica of {store.Name}{Obstacles(store)}. {remedy}");
            }

            Plan(store, member.Id, target?.Id ?? 0);
        }
    }

    /// <summary>The number of replicas to which a store can grow now.</summary>
    public int ReachableReplicas(StoreRow store)
    {
        var present = store.Planned().Count();
        var possible = Math.Min(store.WantedReplicas, present + TargetsFor(store).Count);

        // Two replicas need both their members, so a second one alone would make an outage more likely.
        return possible == 2 ? present : possible;
    }

    /// <summary>Adds or removes replicas until the store has the wanted number. Returns false if too few members can take one.</summary>
    public bool Resize(StoreRow store)
    {
        while (store.Planned().Count() > store.WantedReplicas)
        {
            var surplus = store.Planned().MaxBy(replica => (
                replica.Phase == ReplicaPhase.Joining,
                !observed.IsServing(replica),
                InZoneOf(replica.Host, store, except: replica.Host),
                ReplicasOn(replica.Host)));
            Plan(store, surplus!.Host, to: 0);
        }

        while (store.Planned().Count() < store.WantedReplicas && TargetsFor(store) is [var target, ..])
        {
            Plan(store, from: 0, target.Id);
        }

        return store.Planned().Count() == store.WantedReplicas;
    }

    /// <summary>Adds missing replicas, spreads them over the zones, and evens out replicas and leaders among running members.</summary>
    public void Rebalance()
    {
        var stores = state.LiveStores().Where(CanChange).ToList();
        stores.FindAll(store => ReachableReplicas(store) != store.Planned().Count()).ForEach(store => Resize(store));
        stores.ForEach(SpreadOverZones);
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

    /// <summary>Records a move, without checking its target. Either member may be 0.</summary>
    public void Plan(StoreRow store, ulong from, ulong to)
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
            returning.Reinstate();
        }
        else if (to != 0)
        {
            store.Replicas.Add(NewReplica(to, observed.SizeOf(store)));
        }

        if (store.LeaderHost == from)
        {
            ChooseLeader(store);
        }

        _moves.Add(new(store.Name, from, to));
        _counts = null;
        _arriving = null;
    }

    /// <summary>Lists why members cannot take a replica, in parentheses; empty if nothing prevents any.</summary>
    public string Obstacles(StoreRow store) => Obstacles(row => WhyNotFor(store, row));

    private static ReplicaRow NewReplica(ulong host, long bytes) => new() { Id = RandomId.New(), Host = host, PlannedBytes = bytes };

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

    private string Obstacles(Func<MemberRow, string?> whyNot)
    {
        var reasons = state.Members
            .Select(row => (row.Name, Reason: WhyNoTarget(row) ?? whyNot(row)))
            .Where(static member => member.Reason is not null)
            .Select(static member => $"{(member.Name.Length > 0 ? member.Name : "a new member")} {member.Reason}").ToList();
        return reasons.Count == 0 ? "" : $" ({string.Join("; ", reasons)})";
    }

    private string? WhyTooSmall(MemberRow row, long sizeBytes, long freedBytes = 0)
    {
        _arriving ??= state.Stores.SelectMany(static store => store.Replicas).Where(observed.IsArriving)
            .ToLookup(static replica => replica.Host, static replica => replica.PlannedBytes);
        var disk = observed.ReportOf(row.Id)?.Headroom;
        var fits = disk is null || disk.ToReceive([sizeBytes, .. _arriving[row.Id]]) <= disk.SpareBytes + disk.ToStore(freedBytes);
        return fits ? null : "has too little disk space for the transfer";
    }

    private string? WhyNotFor(StoreRow store, MemberRow row) => store.ReplicaOn(row.Id)?.Phase switch
    {
        null => WhyTooSmall(row, observed.SizeOf(store)),
        ReplicaPhase.Replaced => null,
        ReplicaPhase.Leaving => "is still removing its earlier one",
        _ => "has one already",
    };

    private string? WhyFull(MemberRow row) => ReplicasOn(row.Id) >= row.Hosting.MaxStores
        ? $"has reached --max-stores={row.Hosting.MaxStores}"
        : observed.ReportOf(row.Id) is { Shortage.Length: > 0 } report ? report.Shortage : null;

    private string? WhyNoTarget(MemberRow row) => WhyNoHost(row) ?? WhyFull(row) ?? (observed.IsUp(row.Id) ? null : "is down");

    // Members without a zone are assumed to fail independently.
    private int InZoneOf(ulong member, IEnumerable<ulong> hosts) =>
        state.ZoneOf(member) is { Length: > 0 } zone ? hosts.Count(host => state.ZoneOf(host) == zone) : 0;

    private int InZoneOf(ulong member, StoreRow store, ulong except) =>
        InZoneOf(member, store.Planned().Select(static replica => replica.Host).Where(host => host != except));

    // Positive if a move spreads the store over the zones better, and negative if worse.
    private int ZoneGain(StoreRow store, ulong from, ulong to) => InZoneOf(from, store, except: from) - InZoneOf(to, store, except: from);

    private int LeadersOn(ulong host) => state.LiveStores().Count(store => store.LeaderHost == host);

    private void ChooseLeader(StoreRow store)
    {
        store.LeaderHost = store.Planned().MinBy(replica => (!observed.IsUp(replica.Host), LeadersOn(replica.Host)))!.Host;
        store.LeaderEpoch++;
    }

    private void SpreadOverZones(StoreRow store)
    {
        foreach (var source in store.Planned().Select(static replica => replica.Host).OrderByDescending(ReplicasOn).ToList())
        {
            if (TargetsFor(store, source) is [var target, ..] && ZoneGain(store, source, target.Id) > 0)
            {
                Plan(store, source, target.Id);
            }
        }
    }

    private bool TryEvenReplicas(List<StoreRow> stores)
    {
        var hosts = Hosts.Where(row => observed.IsUp(row.Id)).Select(row => (Row: row, Count: ReplicasOn(row.Id)))
            .OrderBy(static host => host.Count).ToList();
        foreach (var (target, targetCount) in hosts.Where(host => WhyFull(host.Row) is null))
        {
            foreach (var (source, _) in hosts.Where(host => host.Count > targetCount + 1).Reverse())
            {
                // Spreading the moves over the stores lets more of them run concurrently.
                var movable = stores
                    .Where(store => store.ReplicaOn(source.Id) is { Phase: ReplicaPhase.Serving } && store.ReplicaOn(target.Id) is null)
                    .Where(store => ZoneGain(store, source.Id, target.Id) >= 0 && WhyNotFor(store, target) is null);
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
            foreach (var host in store.Planned().Select(static replica => replica.Host).Where(observed.IsUp))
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
