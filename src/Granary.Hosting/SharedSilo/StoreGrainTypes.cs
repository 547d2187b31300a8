using System.Collections.Frozen;
using System.Diagnostics.CodeAnalysis;
using Granary.Grains.KeyRanges;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;

namespace Granary.Hosting.SharedSilo;

/// <summary>Distinguishes the grains that implement a store from all others on the silo.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The classes are only read, and none is added.")]
internal sealed class StoreGrainTypes(IOptions<GrainTypeOptions> grains, GrainTypeResolver resolver)
{
    private readonly FrozenSet<GrainType> _types = grains.Value.Classes
        .Where(static grainClass => grainClass.Assembly == typeof(KeyRangeGrain).Assembly)
        .Select(resolver.GetGrainType)
        .ToFrozenSet();

    public bool Contains(GrainType type) => _types.Contains(type);
}
