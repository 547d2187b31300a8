using System.Collections.Concurrent;
using System.Reflection;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Outbox;

/// <summary>Decides whether a write of a grain class stores exactly the changes to which its staged items belong. Thread-safe.</summary>
internal sealed class OutboxRules(IServiceProvider services)
{
    private readonly ConcurrentDictionary<Type, OutboxRule> _ofClasses = new();

    public OutboxRule Of(Type grainClass, GrainId grain) => _ofClasses.GetOrAdd(
        grainClass, static (grainClass, of) => of.Rules.Decide(grainClass, of.Grain), (Rules: this, Grain: grain));

    private static bool IsEventSourced(Type? type) =>
        type is not null && (type.Namespace == "Orleans.EventSourcing" || IsEventSourced(type.BaseType));

    private OutboxRule Decide(Type grainClass, GrainId grain)
    {
        var states = services.GetService<DeclaredStates>()?.Of(grain);
        return new OutboxRule(ObstacleOf(grainClass, states), states?.Length ?? 0);
    }

    private string? ObstacleOf(Type grainClass, DeclaredState[]? states)
    {
        if (IsEventSourced(grainClass))
        {
            return "it is event-sourced, and Orleans repeats its writes without its knowledge. Publish after ConfirmEvents";
        }

        if (states?.Any(static state => state.Type.Namespace == "Orleans.Transactions") is true)
        {
            return "it has a transactional state, which is also written for transactions that abort. Publish after the transaction";
        }

        var attributes = grainClass.GetCustomAttributes();
        if (attributes.Any(static one => one is ReentrantAttribute or MayInterleaveAttribute or StatelessWorkerAttribute))
        {
            return "its calls run concurrently, so the write of one could store a part of another. Remove [Reentrant], [MayInterleave] " +
                "or [StatelessWorker], and mark the methods that only read with [AlwaysInterleave]";
        }

        var stored = services.GetService<StoredStates>();
        return states is null || (states.Length > 0 && !Array.Exists(states, state => stored!.IsInGranary(state.Storage)))
            ? "it has no state in Granary's grain storage. Store its state there, or publish with OnNextAsync"
            : null;
    }
}

/// <param name="Obstacle">Why the class cannot have an outbox, and the remedy; null if it can.</param>
/// <param name="States">The number of states that it declares.</param>
internal sealed record OutboxRule(string? Obstacle, int States);
