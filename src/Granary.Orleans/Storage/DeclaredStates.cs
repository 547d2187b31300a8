using System.Collections.Concurrent;
using System.Reflection;
using Granary.Orleans.Internals;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Finds the names and types of a grain's states in its class, without activating it.</summary>
/// <remarks>Event sourcing and transactions are optional packages, so their types are known by name.</remarks>
internal sealed class DeclaredStates(GrainClassMap classes, IServiceProvider services)
{
    public const string JournaledGrain = "Orleans.EventSourcing.JournaledGrain`2";

    private const string DefaultStorage = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;

    private readonly ConcurrentDictionary<GrainType, DeclaredState[]> _ofType = new();

    /// <summary>Returns none for a grain whose class this silo lacks.</summary>
    public DeclaredState[] Of(GrainId grain)
    {
        if (!classes.TryGetGrainClass(grain.Type, out var grainClass))
        {
            return [];
        }

        if (grainClass.FullName == OrleansInternals.PubSubGrainClass && Type.GetType(OrleansInternals.PubSubStateType) is { } subscriptions)
        {
            // Orleans prefers a grain storage with the stream provider's name.
            var provider = grain.Key.ToString().Split('/')[0];
            var hasOwnStorage = services.GetKeyedService<IGrainStorage>(provider) is not null;
            var storage = hasOwnStorage ? provider : ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME;
            return [new DeclaredState(storage, grainClass.Name, subscriptions)];
        }

        return _ofType.GetOrAdd(grain.Type, _ => Of(grainClass));
    }

    /// <summary>Also takes a generic class without its arguments. The storage of Orleans' stream registry depends on the grain.</summary>
    public DeclaredState[] Of(Type grainClass) => grainClass.FullName == OrleansInternals.PubSubGrainClass
        ? [new DeclaredState(ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME, grainClass.Name, typeof(object))]
        : [.. Inherited(grainClass).Concat(Injected(grainClass))];

    private static IEnumerable<DeclaredState> Injected(Type grainClass)
    {
        foreach (var parameter in grainClass.GetConstructors().SelectMany(static constructor => constructor.GetParameters()))
        {
            foreach (var facet in parameter.GetCustomAttributes())
            {
                if (facet is PersistentStateAttribute state)
                {
                    var name = string.IsNullOrEmpty(state.StateName) ? parameter.Name! : state.StateName;
                    yield return new DeclaredState(OrDefault(state.StorageName), name, parameter.ParameterType.GenericTypeArguments[0]);
                }
                else if (facet.GetType() is { FullName: "Orleans.Transactions.Abstractions.TransactionalStateAttribute" } type)
                {
                    var value = parameter.ParameterType.GenericTypeArguments[0];
                    yield return new DeclaredState(
                        OrDefault((string?)type.GetProperty("StorageName")!.GetValue(facet)),
                        (string)type.GetProperty("StateName")!.GetValue(facet)!,
                        Construct(type, "Orleans.Transactions.TransactionalStateRecord`1", value));
                }
            }
        }
    }

    private static string OrDefault(string? storage) => string.IsNullOrWhiteSpace(storage) ? DefaultStorage : storage;

    private static Type Construct(Type neighbor, string definition, Type argument) =>
        neighbor.Assembly.GetType(definition, throwOnError: true)!.MakeGenericType(argument);

    private IEnumerable<DeclaredState> Inherited(Type grainClass)
    {
        var storage = OrDefault(grainClass.GetCustomAttribute<StorageProviderAttribute>()?.ProviderName);
        for (var type = grainClass; type is not null; type = type.BaseType)
        {
            var definition = type.IsConstructedGenericType ? type.GetGenericTypeDefinition() : null;
            if (definition == typeof(Grain<>))
            {
                yield return new DeclaredState(storage, "state", type.GenericTypeArguments[0]);
            }
            else if (definition?.FullName == JournaledGrain && JournalOf(grainClass, type) is { } journal)
            {
                yield return new DeclaredState(storage, grainClass.FullName!, journal);
            }
        }
    }

    // Returns null if the grain has custom storage.
    private Type? JournalOf(Type grainClass, Type journaled)
    {
        const string OfLog = "Orleans.EventSourcing.LogStorage";
        const string OfState = "Orleans.EventSourcing.StateStorage";
        var factory = journaled.Assembly.GetType("Orleans.EventSourcing.ILogViewAdaptorFactory", throwOnError: true)!;
        var provider = grainClass.GetCustomAttribute<LogConsistencyProviderAttribute>() is { } named
            ? services.GetKeyedServices(factory, named.ProviderName).LastOrDefault()
            : services.GetService(factory);
        return provider?.GetType().Namespace switch
        {
            OfLog => Construct(journaled, $"{OfLog}.LogStateWithMetaData`1", journaled.GenericTypeArguments[1]),
            OfState or null => Construct(journaled, $"{OfState}.GrainStateWithMetaData`1", journaled.GenericTypeArguments[0]),
            _ => null,
        };
    }
}

internal sealed record DeclaredState(string Storage, string Name, Type Type);
