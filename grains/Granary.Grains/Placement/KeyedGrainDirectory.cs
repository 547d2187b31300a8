using Orleans.GrainDirectory;
using Orleans.Runtime;

namespace Granary.Grains.Placement;

/// <summary>A directory for grains whose silo follows from their key. It stores no registrations and makes no remote lookups.</summary>
/// <param name="find">Returns a grain's silo, or null if it is currently unknown.</param>
internal sealed class KeyedGrainDirectory(Func<GrainId, SiloAddress?> find) : IGrainDirectory
{
    /// <summary>The directory for grains with <see cref="LeaderPlacementAttribute"/>.</summary>
    public const string OfTerms = "granary-terms";

    /// <summary>The directory for grains with <see cref="SiloPlacementAttribute"/>.</summary>
    public const string OfSilos = "granary-silos";

    /// <summary>The directory for grains that are local to each silo.</summary>
    public const string OfThisSilo = "granary-here";

    public Task<GrainAddress?> Register(GrainAddress address) => Task.FromResult<GrainAddress?>(address);

    public Task<GrainAddress?> Register(GrainAddress address, GrainAddress? previousAddress) => Register(address);

    public Task Unregister(GrainAddress address) => Task.CompletedTask;

    public Task<GrainAddress?> Lookup(GrainId grainId) =>
        Task.FromResult(find(grainId) is { } silo ? new GrainAddress { GrainId = grainId, SiloAddress = silo } : null);

    public Task UnregisterSilos(List<SiloAddress> siloAddresses) => Task.CompletedTask;
}
