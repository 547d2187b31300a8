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
        _whyStopped = WhyStopped();

        // A transfer that cannot proceed must not keep other stores from their repair.
        _transfers = state.LiveStores().Where(CanChange).SelectMany(static store => store.Replicas)
            .Count(replica => replica.Phase == ReplicaPhase.Joining && observed.IsReliable(replica));
    }

    /// <summary>Returns null if the store lacks no replica, or has no quorum.</summary>
    public RepairStep? NextStep(StoreRow store)
    {
        var down = store.Planned().Where(replica => !_observed.IsUp(replica.Host)).MaxBy(DowntimeOf);
        var isShort = store.Planned().Count() < store.WantedReplicas;
        if ((down is null && !isShort) || !CanChange(store))
        {
            return null;
        }

        var copy = _planned.FindStore(store.Id)!;
        return down is null ? Add(copy) : Replace(copy, down);
    }

    private TimeSpan DowntimeOf(ReplicaRow replica) => _observed.Downtimes.GetValueOrDefault(replica.Host);

    private bool CanChange(StoreRow store) => _placement.CanChange(store) && _observed.LeaderOf(store) is not null;

    private string? WhyStopped()
    {
        if (_planned.Version < ClusterVersion.StoreRepair)
        {
            return $"repair needs cluster version {ClusterVersion.StoreRepair}";
        }

        if (_planned.Members.FirstOrDefault(static member => member.Hosting is { RepairDelayMilliseconds: 0 }) is { } off)
        {
            return $"--store-repair-delay turns repair off at {_planned.NameOf(off.Id)}";
        }

        // That is more likely a partition or a zone's outage than a loss, and the other members may not bear all its replicas.
        var down = _planned.Members.Count(member => !_observed.IsUp(member.Id) && _placement.ReplicasOn(member.Id) > 0);
        var all = down + _planned.Members.Count(member => _observed.IsUp(member.Id) && member.Hosting is { MaxStores: > 0 });
        return down > 1 && 3 * down >= all ? $"repair has stopped, because {down} of {all} members are down" : null;
    }

    private RepairStep Replace(StoreRow store, ReplicaRow replica)
    {
        var member = _planned.NameOf(replica.Host);
        if (_placement.TargetsFor(store, replica.Host) is not [var target, ..])
        {
            return new(
                $"no member can take its replica{_placement.Obstacles(store)}: start {member} or a read replica, " +
                $"or run `granary store drain {member} --reduce` and then replace the member");
        }

        var byCommand = $"start {member}, or run `granary store drain {member}`";
        if (_whyStopped is not null)
        {
            return new($"{_whyStopped}: {byCommand}");
        }

        var delay = FormattableString.Invariant($"{_delay.TotalSeconds}s");
        if (DowntimeOf(replica) < _delay)
        {
            return new($"repair replaces the replica when {member} has been down for {delay}. To act sooner, {byCommand}");
        }

        var cause = $"{member} has been down for {delay}";
        return Start(transfers: 1, cause, () => _placement.Plan(store, replica.Host, target.Id));
    }

    private RepairStep Add(StoreRow store)
    {
        var present = store.Planned().Count();
        var possible = Math.Min(store.WantedReplicas, present + _placement.TargetsFor(store).Count);

        // Two replicas need both their members, so a second one alone would make an outage more likely.
        if (possible == present || possible == 2)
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
