using Granary.Orleans.Grains;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Outbox;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

// The start of an activation, and its migration.
//
// Orleans would take each state object along with its ETag, and the new activation would make no read. That loses the staged items, keeps
// the changes of a failed call, misses an expiry or a recovery, and drops the members that only the storage's serializer stores. So the
// unit, which is the first participant, keeps Orleans from doing that, and hands the unsaved changes over itself.
internal sealed partial class UnitOfWork : ILifecycleObserver, IGrainMigrationParticipant
{
    private const string HandoverKey = "granary.unit";

    // Whether Orleans is reading the states that it would migrate.
    private bool _isSettingUp;
    private Handover? _handover;

    /// <summary>Whether it has joined its activation before the grain's constructor, which the outbox needs.</summary>
    public bool HasJoined { get; private set; }

    public void Join()
    {
        HasJoined = _isSettingUp = true;
        activation!.ObservableLifecycle.AddMigrationParticipant(this);
        activation.ObservableLifecycle.Subscribe(nameof(UnitOfWork), GrainLifecycleStage.SetupState + 1, this);
    }

    public Task OnStart(CancellationToken cancellationToken = default)
    {
        _isSettingUp = false;
        if (model!.Error != "")
        {
            throw new OrleansConfigurationException(model.Error);
        }

        foreach (var wrapped in model.WrappedStates)
        {
            if (!Array.Exists(_states, state => state.Storage.Name == wrapped.Storage && state.Name == wrapped.Name))
            {
                throw new OrleansConfigurationException(
                    $"The storage '{wrapped.Storage}' has not read the state '{wrapped.Name}' of {id} from Granary's provider, which an " +
                    "index and an IQueueHandler need. Pass each call on to that provider, with the same name and state object.");
            }
        }

        if (_handover is not null)
        {
            Continue(_handover);
            _handover = null;
        }

        return Task.CompletedTask;
    }

    public Task OnStop(CancellationToken cancellationToken = default) => Task.CompletedTask;

    public void OnDehydrate(IDehydrationContext dehydrationContext)
    {
        // Orleans does not replace a key, and reads a state whose value is null.
        var states = Array.FindAll(_states, static state => state.Migrates);
        foreach (var state in states)
        {
            dehydrationContext.TryAddValue<object>(OrleansInternals.MigratedStatePrefix + state.Name, null);
            if (state.Name == DeclaredState.InheritedName)
            {
                dehydrationContext.TryAddValue(OrleansInternals.MigratedStateFlag, false);
            }
        }

        // A wrapper may give Granary a copy of a state, without the changes to which the items belong.
        StagedItem[] items = [.. Items?.All ?? []];
        var hasAllChanges = items is [] || Array.TrueForAll(_states, state => state.Migrates && silo.IsUnwrapped(state.Storage.Name));
        if (!_isAbandoned && hasAllChanges && !_calls.Exists(static call => call.IsHalfway))
        {
            var unsaved = states.Where(static state => !state.IsLost).Select(static state => state.ToUnsaved());
            _isAbandoned = dehydrationContext.TryAddValue(HandoverKey, new Handover([.. unsaved], items));
        }
    }

    public void OnRehydrate(IRehydrationContext rehydrationContext)
    {
        // The previous activation was abandoned, or ran on a release that cannot say. What the grain itself has added is as doubtful.
        if (!rehydrationContext.TryGetValue(HandoverKey, out _handover))
        {
            ((IDisposable)rehydrationContext).Dispose();
        }
    }

    // The changes of a state are outdated if another writer has replaced it, or if a write with an unknown outcome has succeeded.
    private void Continue(Handover handover)
    {
        var current = _states.Join(
            handover.States,
            static state => (state.Key, state.ETag),
            static unsaved => (unsaved.Key, unsaved.ETag),
            static (state, unsaved) => (State: state, unsaved.Value)).ToList();
        if (handover.Items.Length > 0 && current.Count < Math.Max(_states.Length, handover.States.Length))
        {
            WarnOfUnwritten(handover.Items);
            return;
        }

        current.ForEach(static one => one.State.Restore(one.Value));
        foreach (var item in handover.Items)
        {
            item.Queues = activation!.ActivationServices.GetRequiredKeyedService<QueueServices>(item.Provider);
            Items ??= new StagedItems();
            Items.TryAdd(item);
        }
    }
}

/// <summary>What a migrating activation has not stored. It is a wire format between releases.</summary>
[GenerateSerializer, Alias("Granary.Handover")]
internal sealed record Handover([property: Id(0)] UnsavedState[] States, [property: Id(1)] StagedItem[] Items);

/// <param name="Key">The key of the state.</param>
/// <param name="ETag">The stored version that it has changed.</param>
/// <param name="Value">The state in memory, as a write would store it.</param>
[GenerateSerializer, Alias("Granary.UnsavedState")]
internal sealed record UnsavedState([property: Id(0)] string Key, [property: Id(1)] string? ETag, [property: Id(2)] byte[] Value);
