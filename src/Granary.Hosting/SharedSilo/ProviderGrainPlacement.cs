using System.Diagnostics.CodeAnalysis;
using Granary.Hosting.Internals;
using Granary.Hosting.Membership;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Runtime.Placement;

namespace Granary.Hosting.SharedSilo;

/// <summary>Keeps Orleans' grains that use an application's providers, such as its PubSubStore, away from plain members.</summary>
/// <remarks>A placement filter would appear in the manifest, and members of earlier releases would fail to resolve it.</remarks>
internal sealed class ProviderGrainPlacement(SiloTraitCache traits) : IPlacementStrategyResolver, IPlacementDirector
{
    private static readonly string?[] Classes =
        [OrleansInternals.PubSubGrainClass, OrleansInternals.VersionStoreGrainClass, typeof(MemoryStreamQueueGrain).FullName];

    public static void AddTo(IServiceCollection services)
    {
        OrleansInternals.ProviderGrains.Check(services);
        services.AddSingleton<IPlacementStrategyResolver, ProviderGrainPlacement>();
        services.AddKeyedSingleton<IPlacementDirector, ProviderGrainPlacement>(typeof(Strategy));
    }

    public bool TryResolvePlacementStrategy(
        GrainType grainType, GrainProperties? properties, [MaybeNullWhen(false)] out PlacementStrategy result)
    {
        var grainClass = properties?.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.FullTypeName);
        result = Classes.Contains(grainClass) ? new Strategy() : null;
        return result is not null;
    }

    public async Task<SiloAddress> OnAddActivation(PlacementStrategy strategy, PlacementTarget target, IPlacementContext context)
    {
        SiloAddress[] candidates = [.. context.GetCompatibleSilos(target).Shuffle()];
        foreach (var silo in candidates)
        {
            var offered = await traits.Of(silo, CancellationToken.None);
            if (offered.HasFlag(SiloTraits.Application))
            {
                return silo;
            }
        }

        return candidates.Contains(context.LocalSilo) ? context.LocalSilo : candidates[0];
    }

    private sealed class Strategy : PlacementStrategy;
}
