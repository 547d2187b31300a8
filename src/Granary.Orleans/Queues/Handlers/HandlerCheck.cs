using Granary.Orleans.Queues.Outbox;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Handlers;

/// <summary>Fails the start if one txn cannot store all that an <see cref="IQueueHandler{TItem}"/> changes.</summary>
internal sealed class HandlerCheck(IOptions<GrainTypeOptions> grains, GrainTypeResolver types, OutboxRules rules) : IConfigurationValidator
{
    public void ValidateConfiguration()
    {
        foreach (var grainClass in grains.Value.Classes.Where(static one => !one.ContainsGenericParameters))
        {
            if (HandlerClass.Of(grainClass) is not null && ObstacleOf(grainClass) is { } obstacle)
            {
                throw new OrleansConfigurationException($"{grainClass} cannot be an IQueueHandler, because {obstacle}.");
            }
        }
    }

    private string? ObstacleOf(Type grainClass)
    {
        var rule = rules.Of(grainClass, GrainId.Create(types.GetGrainType(grainClass), "any"));
        return rule.Obstacle
            ?? (rule.States == 1 ? null : $"it has {rule.States} states. Give it exactly one, or subscribe with ResumeAsync");
    }
}
