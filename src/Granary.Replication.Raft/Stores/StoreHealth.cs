using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>A live store's condition, and the moves that repair should start now.</summary>
internal sealed record StoreHealth(StoreRow Store, StoreStatus.Types.State State, StoreCondition Condition, RepairStep? Repair)
{
    /// <summary>Compares what each live store should be with what it is. The result is by store ID.</summary>
    /// <remarks>It is a pure function, and the only source of the listing, the metrics, the commands' waits and the repair.</remarks>
    public static Dictionary<ulong, StoreHealth> Assess(ClusterState state, MemberObservations observed)
    {
        var repair = new RepairPlanner(state, observed);

        // The stores with the fewest copies get the transfers first.
        return state.LiveStores().OrderBy(store => store.Voters().Count(observed.IsRunning))
            .ToDictionary(static store => store.Id, store => new StoreDiagnosis(state, store, observed, repair.NextStep(store)).Result());
    }
}
