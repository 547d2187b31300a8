using Granary.Orleans.Grains;
using Granary.Orleans.Serialization;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Fails the start if a grain class declares a state that its storage's default serializer cannot store.</summary>
/// <remarks>It cannot know the types of a generic class, or those that a wrapper of the storage passes on. Their writes fail.</remarks>
internal sealed class StateTypeCheck(GrainModels grains, IOptionsMonitor<GranaryGrainStorageOptions> options) : IConfigurationValidator
{
    public void ValidateConfiguration()
    {
        List<string> errors = [];
        foreach (var grain in grains.All)
        {
            foreach (var state in grain.States.Where(static one => !one.Type.ContainsGenericParameters))
            {
                var isOurs = grains.StorageKindOf(state.Storage) == StorageKind.Granary;
                if (isOurs && options.Get(grains.StoredNameOf(state.Storage)).GrainStorageSerializer is JsonStateSerializer serializer)
                {
                    errors.AddRange(serializer.Describe(state.Type).Problems.Select(problem => $"In a state of {grain.Class}, {problem}"));
                }
            }
        }

        if (errors.Count > 0)
        {
            throw new OrleansConfigurationException(string.Join('\n', errors.Distinct()));
        }
    }
}
