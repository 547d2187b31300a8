using Orleans;
using Orleans.Runtime;
using Orleans.Services;

namespace Granary.Orleans.Clustering;

/// <summary>Lets a starting silo check that this one uses the same store. The aliases are a wire format between releases.</summary>
[Alias("granary.same-store")]
internal interface ISameStoreService : IGrainService
{
    /// <summary>Returns whether this silo's store has the origin that a starting silo has just written to its own.</summary>
    [Alias("has-origin")]
    Task<bool> HasOriginOf(SiloAddress starting, CancellationToken cancellationToken);
}
