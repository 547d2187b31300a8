using Granary.Protos.Admin;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Reason = Granary.Protos.Admin.StoreCondition.Types.Reason;
using State = Granary.Protos.Admin.StoreStatus.Types.State;

namespace Granary.Replication.Raft.Stores;

/// <summary>Finds one store's most serious problem, and its remedy. It is part of <see cref="StoreHealth.Assess"/>.</summary>
internal sealed class StoreDiagnosis(ClusterState state, StoreRow store, MemberObservations observed, RepairStep? repair)
{
    private readonly ReplicaRow? _leader = observed.LeaderOf(store);

    public StoreHealth Result()
    {
        var outage = Outage();
        var condition = outage ?? RejectedWrites() ?? FailedPart() ?? Transition() ?? MissingReplicas() ?? new StoreCondition();
        condition.Blocked |= AreMovesBlocked();
        condition.ServingReplicas = outage is null ? store.Voters().Count(observed.IsServing) : 0;
        if (outage is null && store.IsReady)
        {
            AddRisks(condition);
        }

        var result = condition.Reason switch
        {
            _ when !store.IsReady => State.Creating,
            _ when outage is not null => State.Unavailable,
            Reason.None => State.Ready,
            Reason.ReplicasMoving or Reason.Electing => State.Moving,
            _ => State.Degraded,
        };
        return new StoreHealth(store, result, condition, repair);
    }

    private static StoreCondition Because(Reason reason, string detail, string? nextStep = null, bool isBlocked = false) =>
        new() { Reason = reason, Detail = detail, NextStep = nextStep ?? "", Blocked = isBlocked };

    private StoreCondition? Outage()
    {
        if (_leader is not null && !store.IsForced)
        {
            return null;
        }

        var running = store.Voters().Where(observed.IsRunning).ToList();
        if (running.Count == 0 && !store.Replicas.Any(replica => LostQuorum.CanRecoverFrom(replica, observed)))
        {
            return Because(Reason.NoReplica, "no replica is running", LostQuorum.Remedy(state, store, observed), isBlocked: true);
        }

        if (store.IsForced)
        {
            return Because(Reason.Recovering, $"it is being recovered from the replica on {LostQuorum.HostsOf(state, running)}");
        }

        var reports = store.Replicas.Select(observed.ReportOf).OfType<ReplicaReport>().ToList();
        if (observed.HasQuorum(store) && reports.Exists(static report => report is { IsOpen: true, HasRecentLeader: true }))
        {
            return null;
        }

        // A replica that is joining or leaving may have a vote. If no replica reports the voters, assume the worse case.
        var voters = observed.VotersOf(store)
            ?? [.. store.Replicas.Where(replica => replica.ServesClients() || (replica.HasDirectory && !observed.IsRunning(replica)))];
        if (!observed.HaveQuorum(voters))
        {
            var detail = $"it has no quorum, with {voters.Count(observed.IsRunning)} of {voters.Count} replicas running";
            return Because(Reason.NoQuorum, detail, LostQuorum.Remedy(state, store, observed), isBlocked: true);
        }

        var isOpening = running.Exists(replica => observed.ReportOf(replica) is null or { Revision: 0 })
            || reports.Exists(static report => report.HasRecentLeader);
        var remedy = $"if this lasts, check the disks of {LostQuorum.HostsOf(state, running)}, and the network between them";
        return isOpening
            ? Because(Reason.NoLeader, "its replicas are opening")
            : Because(Reason.NoLeader, "its replicas have not elected a leader", remedy, isBlocked: true);
    }

    private StoreCondition? RejectedWrites()
    {
        if (_leader is not null && observed.ReportOf(_leader)!.Alarms is [var alarm, ..])
        {
            var remedy = alarm == "NOSPACE" ? "compact the store or raise its quota" : "rebuild the replica that the alarm names";
            return Because(Reason.Alarm, $"the alarm {alarm} is active", $"{remedy}, and run `etcdctl alarm disarm` at its endpoint");
        }

        var full = HostsWhere(replica => observed.ReportOf(replica) is { LacksDiskSpace: true });
        return full is null ? null : Because(Reason.DiskFull, $"there is too little disk space on {full}", "free space, or move replicas");
    }

    private StoreCondition? FailedPart()
    {
        if (HostsWhere(replica => !observed.IsUp(replica.Host)) is { } down)
        {
            var stuck = store.Planned().FirstOrDefault(replica => !observed.IsReliable(replica));
            var nextStep = repair?.Text ?? (stuck is null ? "wait for the new replica" : RemedyFor(stuck));
            return Because(Reason.MemberDown, $"there is no response from {down}", nextStep);
        }

        if (store.Planned().FirstOrDefault(HasFailed) is { } failed)
        {
            var nextStep = failed.Phase == ReplicaPhase.Joining && repair is not null ? repair.Text : RemedyFor(failed);
            return Because(Reason.ReplicaFailed, $"the replica on {state.NameOf(failed.Host)} has failed", nextStep);
        }

        if (HostsWhere(replica => IsCutOff(replica) || (replica.ServesClients() && !observed.IsServing(replica))) is { } lagging)
        {
            var remedy = "if this lasts, check its member's log, disk and network";
            return Because(Reason.ReplicaLagging, $"the replica on {lagging} has not caught up with the leader", remedy);
        }

        if (state.Members.FirstOrDefault(member => observed.ReportOf(member.Id)?.PortErrors.ContainsKey(store.Port) is true) is { } deaf)
        {
            var remedy = $"free the port, or run `granary store set {store.Name} --port PORT`. "
                + "If another member on its machine has the port, restart it with a --store-port-offset of its own";
            return Because(Reason.PortUnbound, $"{state.NameOf(deaf.Id)} cannot listen on its port", remedy);
        }

        return null;
    }

    private StoreCondition? Transition()
    {
        if (store.IsMoving() || !store.IsReady)
        {
            return Because(Reason.ReplicasMoving, "replicas are joining or leaving");
        }

        return _leader is null ? Because(Reason.Electing, "its leader is changing") : null;
    }

    private StoreCondition? MissingReplicas() => store.Replicas.Count < store.WantedReplicas
        ? Because(Reason.MissingReplicas, $"it has {store.Replicas.Count} of {store.WantedReplicas} replicas", repair?.Text)
        : null;

    private bool AreMovesBlocked()
    {
        var joining = store.Replicas.Where(static replica => replica.Phase == ReplicaPhase.Joining);

        // A rebuilt replica starts only after its predecessor's removal, which needs a quorum without both.
        var staying = store.Replicas.DistinctBy(static one => one.Host).Where(static one => one.Phase != ReplicaPhase.Leaving);
        var isRebuildStuck = joining.Except(staying).Any() && !observed.Suffice(staying);
        var isPlanBroken = !joining.All(observed.IsReliable) || (store.IsMoving() && !observed.Suffice(store.Planned()));
        return isRebuildStuck || isPlanBroken || IsVoteWithheld();
    }

    // Whether the joining replicas would get no vote even if all had caught up.
    private bool IsVoteWithheld()
    {
        if (observed.VotersOf(store) is not { } voters || !store.Planned().Except(voters).Any())
        {
            return false;
        }

        var holders = voters.Union(store.Planned())
            .Select(replica => new VoteHolder(replica.Id, voters.Contains(replica), observed.IsReliable(replica), replica.IsDispensable()));
        return VoteOrder.Next([.. holders]) is null;
    }

    private void AddRisks(StoreCondition condition)
    {
        var voters = store.Voters().ToList();
        var serving = voters.FindAll(observed.IsServing);
        if (store.WantedReplicas > 1 && serving.Count - 1 <= voters.Count / 2)
        {
            var witness = state.Members.Any(static member => member.IsWitness) ? ", and a witness votes only in the default store" : "";
            condition.Warnings.Add($"it tolerates no failure of {LostQuorum.HostsOf(state, serving)}{witness}");
        }

        var zones = serving.CountBy(replica => state.ZoneOf(replica.Host))
            .Where(zone => zone.Key.Length > 0 && serving.Count - zone.Value <= voters.Count / 2);
        condition.CriticalZones.Add(zones.Select(static zone => zone.Key).Order(StringComparer.Ordinal));
        if (condition.CriticalZones.Count > 0)
        {
            var isMisplaced = store.WantedReplicas > 1 && condition.Reason == Reason.None;
            var remedy = isMisplaced ? ": with members in three zones, `granary store rebalance` spreads it" : "";
            condition.Warnings.Add($"the loss of zone {string.Join(" or ", condition.CriticalZones)} would stop it{remedy}");
        }

        if (_leader is not null && QuotaWarnings.OfStore(store, observed.ReportOf(_leader)) is { } nearQuota)
        {
            condition.Warnings.Add(nearQuota);
        }

        var loads = store.Replicas.Select(replica => observed.ReportOf(replica)?.Load).OfType<ReplicaLoad>().ToList();
        if (loads.Exists(static load => load.Delayed > 0 || load.Rejected > 0))
        {
            var effect = loads.Exists(static load => load.Rejected > 0) ? "delayed and rejected" : "delayed";
            condition.Warnings.Add($"its calls are {effect}, because they exceed its --max-rate or --max-byte-rate");
        }

        if (state.Version < ClusterVersion.StoreRepair && state.Members.Any(static member => member.Hosting is { Zone.Length: > 0 }))
        {
            condition.Warnings.Add($"--zone has no effect until the cluster has version {ClusterVersion.StoreRepair}");
        }
    }

    private string RemedyFor(ReplicaRow replica)
    {
        var member = state.NameOf(replica.Host);
        return $"correct the fault at {member}, or run `granary store move {store.Name} --from {member} --to MEMBER`";
    }

    private bool IsCutOff(ReplicaRow replica) => observed.ReportOf(replica) is { IsCutOff: true };

    private bool HasFailed(ReplicaRow replica) => observed.ReportOf(replica) is { Error.Length: > 0 };

    // Null if there is none. The store does not need a replica that is leaving.
    private string? HostsWhere(Func<ReplicaRow, bool> holds) =>
        LostQuorum.HostsOf(state, store.Replicas.Where(replica => replica.Phase != ReplicaPhase.Leaving && holds(replica)))
            is { Length: > 0 } hosts
            ? hosts
            : null;
}
