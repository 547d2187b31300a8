using Granary.Orleans.Grains;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues;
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

    // Until Orleans has read the grain's states.
    private bool _isSettingUp = true;
    private bool _hasJoined;

    // The states from the previous activation, by their keys. Each read until the first call returns them.
    private Dictionary<string, UnsavedState>? _unsaved;

    /// <summary>Joins the activation before the grain's constructor.</summary>
    public void Join()
    {
        _hasJoined = true;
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
            if (!Array.Exists(_states, state => state.Declared == wrapped))
            {
                throw new OrleansConfigurationException(
                    $"The storage '{wrapped.Storage}' has not read the state '{wrapped.Name}' of {id} from Granary's provider, which an " +
                    "index and an IQueueHandler need. Pass each call on to that provider, with the same name and state object.");
            }
        }

        if (Items?.All is [_, ..] && _unsaved?.Keys.Except(_states.Select(static state => state.Key)).FirstOrDefault() is { } unread)
        {
            Abandon(new InvalidOperationException($"{id} has migrated with unsaved changes of {unread}, and has not read that state."));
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

        StagedItem[] items = [.. Items?.All ?? []];
        var hasAllChanges = items is [] || Array.TrueForAll(_states, static state => state is { Migrates: true, IsLost: false });
        if (!_isAbandoned && hasAllChanges && !_calls.Exists(static call => call.IsHalfway))
        {
            var unsaved = states.Where(static state => !state.IsLost).Select(static state => state.ToUnsaved());
            _isAbandoned = dehydrationContext.TryAddValue(HandoverKey, new Handover([.. unsaved], items));
        }
    }

    public void OnRehydrate(IRehydrationContext rehydrationContext)
    {
        // The previous activation was abandoned, or ran on a release that cannot say. What the grain itself has added is as doubtful.
        if (!rehydrationContext.TryGetValue<Handover>(HandoverKey, out var handover))
        {
            ((IDisposable)rehydrationContext).Dispose();
            return;
        }

        var services = activation!.ActivationServices;
        Array.ForEach(handover.Items, item => item.Queues = services.GetRequiredKeyedService<QueueServices>(item.Provider));
        _unsaved = handover.States.ToDictionary(static state => state.Key);
        foreach (var item in handover.Items)
        {
            Items ??= new StagedItems();
            Items.TryAdd(item);
        }
    }

    // The unsaved changes are outdated if another writer has replaced the state, or if a write with an unknown outcome has succeeded.
    private async Task Resume(TrackedState state, UnsavedState unsaved)
    {
        await Accept(state);
        if (state.ETag == unsaved.ETag)
        {
            state.Restore(unsaved.Value);
            return;
        }

        // The items may belong to the changes of another state, which the grain may have already.
        if (Items?.All is [_, ..] && _unsaved!.Count > 1)
        {
            Abandon(new InvalidOperationException($"The state of {state.Key} was changed while its grain migrated."));
        }

        _unsaved?.Remove(state.Key);
        WarnOfUnwritten(Items?.All ?? []);
        Items?.Remove(static _ => true, failure: "The state was changed while its grain migrated.");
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
