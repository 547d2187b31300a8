using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;

namespace Granary.Streams.Registry;

/// <summary>The implicit subscriptions that one agent delivers.</summary>
internal sealed record ImplicitBindings(IReadOnlyList<ImplicitBinding> All)
{
    /// <summary>Returns those of this silo's grain classes.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The classes are only read, and none is added.")]
    public static ImplicitBindings OfSilo(IServiceProvider services)
    {
        var classes = services.GetRequiredService<IOptions<GrainTypeOptions>>().Value.Classes;
        var types = services.GetRequiredService<GrainTypeResolver>();
        var serviceId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        var declared = classes.SelectMany(grainClass => ImplicitBinding.Of(grainClass, types.GetGrainType(grainClass), serviceId));
        var byPrefix = declared.Distinct().GroupBy(static binding => (binding.Type, binding.Prefix));
        return new([.. byPrefix.SelectMany(static group => group, static (group, one) => one with { IsPaired = group.Count() > 1 })]);
    }
}
