using Granary.Grains.KeyRanges;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Grains.Placement;

/// <summary>
/// Locates grains from their keys, without a remote lookup. This needs neither a silo that owns a directory partition nor the detection of
/// a dead silo, so a new leader's grains are found as soon as the leader is known.
/// </summary>
internal sealed class GrainHomes(ILeadership leadership, ILocalSiloDetails silo)
{
    /// <summary>The leader's silo for the term in a grain's key; null if that term is unknown or over.</summary>
    public SiloAddress? OfTerm(GrainId grain)
    {
        var leader = leadership.Leader;
        return leader.Term != KeyRangeGrainKey.Term(grain.Key.ToString()!) ? null
            : leader.IsLocal ? silo.SiloAddress
            : leader.Silo.Length > 0 ? SiloAddress.FromParsableString(leader.Silo)
            : null;
    }

    /// <summary>The silo that a grain's key names.</summary>
    public static SiloAddress OfSilo(GrainId grain) => SiloAddress.FromParsableString(grain.Key.ToString()!);
}
