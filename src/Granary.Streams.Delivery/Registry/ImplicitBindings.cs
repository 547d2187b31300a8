using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Streams.Registry;

/// <summary>The implicit subscriptions that one agent delivers.</summary>
internal sealed record ImplicitBindings(IReadOnlyList<ImplicitBinding> All)
{
    /// <summary>Returns those of this silo's grain classes to the store of its stream provider.</summary>
    public static ImplicitBindings OfSilo(IServiceProvider services)
    {
        var ofClient = services.GetRequiredService<IOptions<ClientBindings>>().Value;
        return new ImplicitBindings([.. Find(services, ImplicitBinding.Of), .. ofClient.IsSameStore ? ofClient.All : []]);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The classes are only read, and none is added.")]
    public static ImplicitBinding[] Find(IServiceProvider services, Func<Type, GrainType, IEnumerable<ImplicitBinding>> bindingsOf)
    {
        var classes = services.GetRequiredService<IOptions<GrainTypeOptions>>().Value.Classes;
        var types = services.GetRequiredService<GrainTypeResolver>();
        return [.. classes.SelectMany(grainClass => bindingsOf(grainClass, types.GetGrainType(grainClass))).Distinct()];
    }
}

/// <summary>The implicit subscriptions of Granary.Orleans, which are to the store of the application's client.</summary>
internal sealed class ClientBindings
{
    public IReadOnlyList<ImplicitBinding> All { get; set; } = [];

    /// <summary>Whether that is the store of the silo's stream provider, whose agent then delivers them too.</summary>
    public bool IsSameStore { get; set; }
}
