using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;

namespace Granary.Streams.Registry;

/// <summary>The implicit subscriptions of this silo's grain classes.</summary>
internal sealed class ImplicitBindings(IOptions<GrainTypeOptions> grains, GrainTypeResolver types)
{
    public IReadOnlyList<ImplicitBinding> All { get; } = Find(grains.Value, types);

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The classes are only read, and none is added.")]
    private static ImplicitBinding[] Find(GrainTypeOptions grains, GrainTypeResolver types) =>
        [.. grains.Classes.SelectMany(grainClass => ImplicitBinding.Of(grainClass, types.GetGrainType(grainClass))).Distinct()];
}
