using Granary.Grains.Placement;

namespace Granary.Grains.Replication;

/// <summary>The active silos that have a replica of this store. Every silo has one of the default store.</summary>
public sealed class ReplicaSilos(ISiloStatusOracle silos, StoreGrainFactory grains, MemberDirectory? members = null)
{
    public SiloAddress Local => silos.SiloAddress;

    public IReadOnlyList<SiloAddress> Active => [.. silos.GetApproximateSiloStatuses(onlyActive: true).Keys.Where(HasReplica)];

    private bool HasReplica(SiloAddress silo) =>
        grains.IsOfDefaultStore || members!.LastKnown.Any(member => member.Silo == silo.ToParsableString());
}
