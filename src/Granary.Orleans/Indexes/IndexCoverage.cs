using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Indexes;

/// <summary>Fails the start if a grain class has a state of an index's type where the index cannot see it.</summary>
internal sealed class IndexCoverage(
    IOptions<GrainTypeOptions> grains, GrainTypeResolver types, DeclaredStates declared, StoredStates states, IServiceProvider services)
{
    /// <exception cref="OrleansConfigurationException">The index would miss some states.</exception>
    public void Require(StateIndex index)
    {
        foreach (var grainClass in grains.Value.Classes.Where(static one => !one.ContainsGenericParameters))
        {
            if (ObstacleOf(index, grainClass) is { } obstacle)
            {
                throw new OrleansConfigurationException(
                    $"The {index} cannot cover the state of {grainClass}, because {obstacle}. Remove the index, or give that state a " +
                    "class of its own.");
            }
        }
    }

    private static bool Covers(StateIndex index, Type stored) => StoredTypes.ContentOf(stored) != typeof(object) && index.MayCover(stored);

    private static Type? JournaledStateOf(Type? type) => type is null ? null
        : type.IsConstructedGenericType && type.GetGenericTypeDefinition().FullName == DeclaredStates.JournaledGrain
            ? type.GenericTypeArguments[0]
            : JournaledStateOf(type.BaseType);

    private string? ObstacleOf(StateIndex index, Type grainClass)
    {
        var all = declared.Of(GrainId.Create(types.GetGrainType(grainClass), "any"));
        if (JournaledStateOf(grainClass) is { } view && Covers(index, view)
            && !Array.Exists(all, state => state.Type != view && StoredTypes.ContentOf(state.Type) == view))
        {
            return "its log consistency provider does not store that state whole";
        }

        foreach (var state in all)
        {
            if (state.Type is { Namespace: "Orleans.Transactions", GenericTypeArguments: [var content] } && Covers(index, content))
            {
                return "it is transactional, and so is stored with its uncommitted versions";
            }

            var isForeign = Covers(index, state.Type) && !states.IsInGranary(state.Storage);
            if (isForeign && services.GetKeyedService<IGrainStorage>(state.Storage) is not null)
            {
                return $"it is in the storage '{state.Storage}', which is not Granary's";
            }
        }

        return null;
    }
}
