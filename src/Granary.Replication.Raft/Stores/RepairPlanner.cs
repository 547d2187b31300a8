using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Decides which replicas the cluster replaces or adds by itself. It is part of <see cref="StoreHealth.Assess"/>.</summary>
/// <remarks>A repair is an ordinary move, so a member that returns keeps its replica until the successor serves.</remarks>
internal sealed class RepairPlanner
{
    /// <summary>Repair starts no transfer beyond this many in the cluster, including those of commands.</summary>
    public const int MaxTransfers = 4;

    private readonly ClusterState _planned;
    private readonly MemberObservations _observed;
    private readonly StorePlacement _placement;
    private readonly TimeSpan _delay;
    private readonly string? _whyStopped;
    private int _transfers;

    public RepairPlanner(ClusterState state, MemberObservations observed)
    {
        // Each decision is applied to this copy, so that the next one counts it.
        _planned = state.Clone();
        _observed = observed;
        _placement = new StorePlacement(_planned, observed);
        _delay = TimeSpan.FromMilliseconds(state.Members.Max(static member => member.Hosting?.RepairDelayMilliseconds) ?? 0);
        _whyStopped = WhyStopped(state, observed);

        // A transfer that cannot proceed must not keep other stores from their repair.
        _transfers = state.LiveStores().Where(CanChange).SelectMany(static store => store.Replicas)
            .Count(replica => observed.IsArriving(replica) && observed.IsReliable(replica));
    }

    /// <summary>Why no store is repaired now; null if repair is active.</summary>
    public static string? WhyStopped(ClusterState state, MemberObservations observed)
    {
        if (state.Version < ClusterVersion.StoreRepair)
        {
            return $"repair needs cluster version {ClusterVersion.StoreRepair}";
        }

        if (state.Members.FirstOrDefault(static member => member.Hosting is { RepairDelayMilliseconds: 0 }) is { } off)
        {
            return $"--store-repair-delay turns repair off at {state.NameOf(off.Id)}";
        }

        // That is more likely a partition or a zone's outage than a loss, and the other members may not bear all its replicas.
        var hosts = state.LiveStores().SelectMany(StoreRows.Planned).Select(static replica => replica.Host).ToHashSet();
        var down = state.Members.Count(member => !observed.IsUp(member.Id) && hosts.Contains(member.Id));
        var all = down + state.Members.Count(member => observed.IsUp(member.Id) && member.Hosting is { MaxStores: > 0 });
        return down > 1 && 3 * down >= all ? $"repair has stopped, because {down} of {all} members are down" : null;
    }

    /// <summary>Returns null if the store lacks no replica, or has no quorum.</summary>
    public RepairStep? NextStep(StoreRow store)
    {
        var failed = store.Planned().Where(HasFailed).MaxBy(DowntimeOf);
        var isShort = store.Planned().Count() < store.WantedReplicas;
        if ((failed is null && !isShort) || !CanChange(store))
        {
            return null;
        }

        var copy = _planned.FindStore(store.Id)!;
        return failed is null ? Add(copy) : Replace(copy, failed);
    }

    private bool HasFailed(ReplicaRow replica) =>
        replica.Phase == ReplicaPhase.Joining ? !_observed.IsReliable(replica) : !_observed.IsUp(replica.Host);

    private TimeSpan DowntimeOf(ReplicaRow replica)
    {
        var ofMember = _observed.Downtimes.GetValueOrDefault(replica.Host);
        var ofReplica = _observed.Downtimes.GetValueOrDefault(replica.Id);
        return ofMember > ofReplica ? ofMember : ofReplica;
    }

    private bool CanChange(StoreRow store) => _placement.CanChange(store) && _observed.LeaderOf(store) is not null;

    private RepairStep Replace(StoreRow store, ReplicaRow replica)
    {
        var member = _planned.NameOf(replica.Host);
        var isDown = !_observed.IsUp(replica.Host);
        var restore = isDown ? $"start {member}" : $"correct the fault at {member}";
        if (_placement.TargetsFor(store, replica.Host) is not [var target, ..])
        {
            return new(
                $"no member can take its replica{_placement.Obstacles(store)}: {restore}, add a read replica, " +
                $"or run `granary store drain {member} --reduce` and then replace the member");
        }

        var command = isDown ? $"drain {member}" : $"move {store.Name} --from {member} --to MEMBER";
        var byCommand = $"{restore}, or run `granary store {command}`";
        if (_whyStopped is not null)
        {
            return new($"{_whyStopped}: {byCommand}");
        }

        var cause = FormattableString.Invariant($"{member} has been {(isDown ? "down" : "failing")} for {_delay.TotalSeconds}s");
        return DowntimeOf(replica) < _delay
            ? new($"repair replaces the replica when {cause}. To act sooner, {byCommand}")
            : Start(transfers: 1, cause, () => _placement.Plan(store, replica.Host, target.Id));
    }

    private RepairStep Add(StoreRow store)
    {
        var present = store.Planned().Count();
        var possible = _placement.ReachableReplicas(store);
        if (possible == present)
        {
            var fewer = present < 3 ? 1 : 3;
            return new(
                $"too few members can take a replica{_placement.Obstacles(store)}: " +
                $"add a voter or a read replica, or run `granary store set {store.Name} --replicas {fewer}`");
        }

        if (_whyStopped is not null)
        {
            return new($"{_whyStopped}: run `granary store rebalance`");
        }

        return Start(possible - present, $"the store has {present} of {store.WantedReplicas}", () => _placement.Resize(store));
    }

    private RepairStep Start(int transfers, string cause, Action plan)
    {
        if (_transfers + transfers > MaxTransfers)
        {
            return new("repair waits for the transfers of other replicas");
        }

        _transfers += transfers;
        var earlier = _placement.Moves.Count;
        plan();
        var moves = _placement.Moves.Skip(earlier).ToList();
        var targets = string.Join(" and ", moves.Select(move => _planned.NameOf(move.To)));
        return new($"repair puts a replica on {targets}, because {cause}", moves);
    }
}
