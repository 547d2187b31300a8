using System.Collections.Concurrent;
using Granary.Grains.KeyRanges;
using Granary.Grains.Stores;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Grains.Placement;

/// <summary>
/// Locates grains from their keys, without a remote lookup. This needs neither a silo that owns a directory partition nor the detection of
/// a dead silo, so a new leader's grains are found as soon as the leader is known.
/// </summary>
internal sealed class GrainHomes(ILeadership leadership, ILocalSiloDetails silo)
{
    private readonly ConcurrentDictionary<ulong, ILeadership> _stores = new() { [0] = leadership };

    /// <summary>Locates a named store's grains, until it is removed.</summary>
    public void Add(ulong store, ILeadership ofStore) => _stores[store] = ofStore;

    public void Remove(ulong store) => _stores.TryRemove(store, out _);

    /// <summary>The leader's silo for the store and the term in a grain's key; null if that term is unknown or over.</summary>
    public SiloAddress? OfTerm(GrainId grain)
    {
        var leader = _stores.GetValueOrDefault(StoreGrainKey.Store(grain.Key.ToString()))?.Leader;
        return leader is null || leader.Term != KeyRangeGrainKey.Term(StoreGrainKey.WithoutStore(grain)) ? null
            : leader.IsLocal ? silo.SiloAddress
            : leader.Silo.Length > 0 ? SiloAddress.FromParsableString(leader.Silo)
            : null;
    }

    /// <summary>The silo that a grain's key names.</summary>
    public static SiloAddress OfSilo(GrainId grain) => SiloAddress.FromParsableString(StoreGrainKey.WithoutStore(grain));
}
