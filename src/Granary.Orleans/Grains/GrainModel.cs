using System.Reflection;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues.Handlers;
using Orleans;
using Orleans.Concurrency;
using Orleans.Core;
using Orleans.Providers;
using Orleans.Runtime;

namespace Granary.Orleans.Grains;

/// <summary>What a grain class declares, and which of Granary's guarantees can hold for it. It is immutable.</summary>
internal sealed class GrainModel
{
    private const BindingFlags Own = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private readonly GrainModels _silo;
    private readonly Type? _journaled;
    private readonly FieldInfo[] _stateFields;
    private readonly bool _takesOutbox;

    /// <param name="grainClass">It may be a generic class without its arguments.</param>
    /// <param name="type">Its grain type.</param>
    /// <param name="silo">The models of the silo.</param>
    public GrainModel(Type grainClass, GrainType type, GrainModels silo)
    {
        (Class, Type, _silo) = (grainClass, type, silo);
        var parameters = grainClass.GetConstructors().SelectMany(static constructor => constructor.GetParameters()).ToList();
        _journaled = BaseClass("Orleans.EventSourcing.JournaledGrain`2");
        _stateFields = [.. Hierarchy().SelectMany(static one => one.GetFields(Own)).Where(IsStateField)];
        States = [.. parameters.Select(DeclaredState.Of).Prepend(InheritedState()).OfType<DeclaredState>().Distinct()];
        Handler = HandlerClass.Of(grainClass);
        HasStateFactory = parameters.Exists(static parameter => parameter.ParameterType == typeof(IPersistentStateFactory));
        _takesOutbox = parameters.Exists(static parameter => parameter.ParameterType == typeof(GranaryOutbox));
        IsEventSourced = BaseClass("Orleans.EventSourcing.LogConsistentGrain`1") is not null;
    }

    public Type Class { get; }

    public GrainType Type { get; }

    public DeclaredState[] States { get; }

    /// <summary>Null unless it is an <see cref="IQueueHandler{TItem}"/>.</summary>
    public HandlerClass? Handler { get; }

    /// <summary>Whether a grain can have states that the class does not declare.</summary>
    public bool HasStateFactory { get; }

    public bool IsEventSourced { get; }

    /// <summary>The unit of a generic class that has an error fails its activation, because the start cannot check that class.</summary>
    public bool NeedsUnitOfWork => _takesOutbox || HasStateFactory || Error != "" || States.Any(state => _silo.IsInGranary(state.Storage));

    /// <summary>Why a write cannot store exactly the changes to which its staged items belong, and the remedy; empty if it can.</summary>
    public string OutboxError => field ??= FindOutboxError() ?? "";

    /// <summary>Why the class cannot run in this silo, and the remedy; empty if it can.</summary>
    public string Error => field ??= string.Join('\n', _silo.Indexes.Select(FindIndexError).Prepend(FindHandlerError()).OfType<string>());

    /// <summary>The states that must reach Granary's storage, although a class of the application is in between.</summary>
    public DeclaredState[] WrappedStates => field ??= Array.FindAll(States, state => state.Kind == StateKind.Plain
        && _silo.StorageKindOf(state.Storage) == StorageKind.Wrapped
        && (Handler is not null || _silo.Indexes.Any(index => Covers(index, state.Type))));

    /// <summary>Returns the states in a grain's fields, also that of a <c>Grain&lt;TState&gt;</c>. Orleans does not list them.</summary>
    public IEnumerable<IStorage> StatesIn(object grain) => _stateFields.Select(field => field.GetValue(grain)).OfType<IStorage>();

    private static bool IsStateField(FieldInfo field) => field.FieldType.IsAssignableTo(typeof(IStorage));

    private static bool Covers(IStateCoverage index, Type stored) =>
        DeclaredState.ContentOf(stored) != typeof(object) && index.MayCover(stored);

    private IEnumerable<Type> Hierarchy()
    {
        for (var type = Class; type is not null; type = type.BaseType)
        {
            yield return type;
        }
    }

    private Type? BaseClass(string definition) =>
        Hierarchy().FirstOrDefault(type => type.IsConstructedGenericType && type.GetGenericTypeDefinition().FullName == definition);

    private DeclaredState? InheritedState()
    {
        if (Class.FullName == OrleansInternals.PubSubGrainClass)
        {
            return new DeclaredState(ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME, Class.Name, typeof(object));
        }

        if (BaseClass(typeof(Grain<>).FullName!) is { } stateful)
        {
            return DeclaredState.Inherited(Class, stateful.GenericTypeArguments[0]);
        }

        return _journaled is null ? null : DeclaredState.Journal(Class, _journaled, _silo.Services);
    }

    private string? FindOutboxError()
    {
        if (IsEventSourced)
        {
            return "it is event-sourced, and Orleans repeats its writes without its knowledge. Publish after ConfirmEvents";
        }

        if (Array.Exists(States, static state => state.Kind == StateKind.Transactional))
        {
            return "it has a transactional state, which is also written for transactions that abort. Publish after the transaction";
        }

        if (Class.GetCustomAttributes().Any(static one => one is ReentrantAttribute or MayInterleaveAttribute or StatelessWorkerAttribute))
        {
            return "its calls run concurrently, so the write of one could store a part of another. Remove [Reentrant], [MayInterleave] " +
                "or [StatelessWorker], and mark the methods that only read with [AlwaysInterleave]";
        }

        if (States.Length > 0 && !Array.Exists(States, state => _silo.IsInGranary(state.Storage)))
        {
            return $"it has no state in Granary's grain storage: the storage '{States[0].Storage}' is another one. Store its state in " +
                "Granary, or use OnNextAsync and ResumeAsync";
        }

        return null;
    }

    private string? FindHandlerError()
    {
        if (Handler is null || !_silo.HasQueues)
        {
            return null;
        }

        var error = FindOutboxError();
        if (States.Length != 1)
        {
            error ??= $"it has {States.Length} states. Give it exactly one, or subscribe with ResumeAsync";
        }

        if (_stateFields is [])
        {
            error ??= "none of its fields has its state. Keep the IPersistentState in a field";
        }

        return error is null ? null : $"{Class} cannot be an IQueueHandler, because {error}.";
    }

    private string? FindIndexError(IStateCoverage index)
    {
        string? error = null;
        if (_journaled?.GenericTypeArguments[0] is { } view && Covers(index, view)
            && !Array.Exists(States, state => state.Kind == StateKind.Journal && DeclaredState.ContentOf(state.Type) == view))
        {
            error = "its log consistency provider does not store that state whole";
        }

        foreach (var state in States)
        {
            if (state.Kind == StateKind.Transactional && Covers(index, state.Type.GenericTypeArguments[0]))
            {
                error ??= "it is transactional, and so is stored with its uncommitted versions";
            }

            if (Covers(index, state.Type) && _silo.StorageKindOf(state.Storage) == StorageKind.Other)
            {
                error ??= $"it is in the storage '{state.Storage}', which is not Granary's";
            }
        }

        return error is null ? null
            : $"The {index} cannot cover the state of {Class}, because {error}. Remove the index, or give that state a class of its own.";
    }
}
