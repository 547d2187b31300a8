using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>What an operator can do about a named store without a quorum.</summary>
internal static class LostQuorum
{
    /// <summary>Whether a store could continue from a replica alone.</summary>
    public static bool CanRecoverFrom(ReplicaRow replica, MemberObservations observed) =>
        replica is { HasDirectory: true, Phase: not ReplicaPhase.Joining } && observed.ReportOf(replica) is { Revision: > 0 };

    public static string Remedy(ClusterState state, StoreRow store, MemberObservations observed)
    {
        var lost = store.Replicas.Where(replica => !observed.IsRunning(replica) && state.Find(replica.Host) is not null).ToList();
        var best = store.Replicas.Where(replica => CanRecoverFrom(replica, observed))
            .MaxBy(replica => observed.ReportOf(replica)!.Revision);
        var lastResort = $"run `granary store delete {store.Name} --purge`, and create the store from a backup";
        if (best is not null)
        {
            lastResort = $"run `granary store recover {store.Name} --from {state.NameOf(best.Host)}`, which can lose writes";
        }
        else if (store.Voters().Any(observed.IsRunning))
        {
            lastResort = $"run `granary store recover {store.Name}` when another replica has opened its data";
        }
        else if (lost.Count == 0 || store.IsForced)
        {
            // A purge would delete the replicas that an unfinished recovery has discarded.
            lastResort = $"rescue its data from stores/{store.Id:x16} of a former member: see \"Lost quorum\" in the manual";
        }

        return lost.Count == 0 ? lastResort : $"bring back the replicas on {HostsOf(state, lost)}. If they are lost, {lastResort}";
    }

    public static string HostsOf(ClusterState state, IEnumerable<ReplicaRow> replicas) =>
        string.Join(", ", replicas.Select(replica => state.NameOf(replica.Host)).Distinct().Order(StringComparer.Ordinal));
}
