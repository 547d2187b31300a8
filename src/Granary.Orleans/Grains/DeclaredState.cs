using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Providers;
using Orleans.Runtime;

namespace Granary.Orleans.Grains;

/// <summary>A state that a grain class inherits or takes in its constructor.</summary>
/// <remarks>Event sourcing and transactions are optional packages, so their types are known by name.</remarks>
/// <param name="Storage">The name of its grain storage.</param>
/// <param name="Name">Its name in that storage.</param>
/// <param name="Type">What Orleans stores, which for the other kinds than <see cref="StateKind.Plain"/> is a class of its own.</param>
/// <param name="Kind">What reads and writes it.</param>
internal sealed record DeclaredState(string Storage, string Name, Type Type, StateKind Kind = StateKind.Plain)
{
    /// <summary>The name of the state of a <c>Grain&lt;TState&gt;</c>.</summary>
    public const string InheritedName = "state";

    private const string OfLog = "Orleans.EventSourcing.LogStorage";
    private const string OfView = "Orleans.EventSourcing.StateStorage";
    private const string ViewRecord = $"{OfView}.GrainStateWithMetaData`1";

    private static readonly ConcurrentDictionary<Type, PropertyInfo?> Views = new();

    /// <summary>Returns the type that Orleans' record of an event-sourced state contains, and any other type as it is.</summary>
    public static Type ContentOf(Type stored) => ViewIn(stored)?.PropertyType ?? stored;

    /// <summary>The same for an instance.</summary>
    public static object? Unwrap(object? stored) =>
        stored is not null && ViewIn(stored.GetType()) is { } view ? view.GetValue(stored) : stored;

    /// <summary>Returns null for a parameter that is no state.</summary>
    public static DeclaredState? Of(ParameterInfo parameter)
    {
        foreach (var facet in parameter.GetCustomAttributes())
        {
            if (facet is PersistentStateAttribute state)
            {
                var name = string.IsNullOrEmpty(state.StateName) ? parameter.Name! : state.StateName;
                return new DeclaredState(OrDefault(state.StorageName), name, parameter.ParameterType.GenericTypeArguments[0]);
            }

            if (facet.GetType() is { FullName: "Orleans.Transactions.Abstractions.TransactionalStateAttribute" } type)
            {
                return new DeclaredState(
                    OrDefault((string?)type.GetProperty("StorageName")!.GetValue(facet)),
                    (string)type.GetProperty("StateName")!.GetValue(facet)!,
                    Construct(type, "Orleans.Transactions.TransactionalStateRecord`1", parameter.ParameterType.GenericTypeArguments[0]),
                    StateKind.Transactional);
            }
        }

        return null;
    }

    /// <summary>Returns the state of a class that derives from <c>Grain&lt;TState&gt;</c>.</summary>
    public static DeclaredState Inherited(Type grainClass, Type state) => new(StorageOf(grainClass), InheritedName, state);

    /// <summary>Returns the state of a class that derives from a <c>JournaledGrain</c>, or null if it has custom storage.</summary>
    public static DeclaredState? Journal(Type grainClass, Type journaled, IServiceProvider services)
    {
        var factory = journaled.Assembly.GetType("Orleans.EventSourcing.ILogViewAdaptorFactory", throwOnError: true)!;
        var provider = grainClass.GetCustomAttribute<LogConsistencyProviderAttribute>() is { } named
            ? services.GetKeyedServices(factory, named.ProviderName).LastOrDefault()
            : services.GetService(factory);
        var stored = provider?.GetType().Namespace switch
        {
            OfLog => Construct(journaled, $"{OfLog}.LogStateWithMetaData`1", journaled.GenericTypeArguments[1]),
            OfView or null => Construct(journaled, ViewRecord, journaled.GenericTypeArguments[0]),
            _ => null,
        };
        return stored is null ? null : new DeclaredState(StorageOf(grainClass), grainClass.FullName!, stored, StateKind.Journal);
    }

    private static string StorageOf(Type grainClass) => OrDefault(grainClass.GetCustomAttribute<StorageProviderAttribute>()?.ProviderName);

    private static string OrDefault(string? storage) =>
        string.IsNullOrWhiteSpace(storage) ? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME : storage;

    private static Type Construct(Type neighbor, string definition, Type argument) =>
        neighbor.Assembly.GetType(definition, throwOnError: true)!.MakeGenericType(argument);

    private static PropertyInfo? ViewIn(Type type) => !type.IsConstructedGenericType ? null
        : Views.GetOrAdd(type, static type => type.GetGenericTypeDefinition().FullName == ViewRecord ? type.GetProperty("State") : null);
}

internal enum StateKind
{
    /// <summary>The grain itself, through <c>Grain&lt;TState&gt;</c> or <c>IPersistentState</c>.</summary>
    Plain,
    Transactional,
    Journal,
}
