using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Grains;
using Granary.Orleans.Storage;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Activations;

/// <summary>Owns what one activation has not yet stored, and stores each change in one txn. It runs in the grain's turns.</summary>
/// <remarks>
/// Invariant: a change, its items, its index entries and its acknowledgement are stored together or not at all.
/// <list type="number">
/// <item>The unit learns a state when Granary's storage reads it. It then knows the state's ETag and when it expires.</item>
/// <item>A write takes the state's value, its indexed values and the staged items in one turn, and sends them as one txn.</item>
/// <item>The txn requires the ETag. An item belongs to the first state that tries to store it, so a second attempt cannot repeat it.</item>
/// <item>From staging an item until its write, a call is <i>halfway</i>, and no other call can write. The same holds for a handler.</item>
/// <item>If a call fails before its items are stored, no one can tell how much of its change is in memory. The unit is then
/// <i>abandoned</i>: it stores nothing more, hands nothing over, and its activation ends.</item>
/// <item>A migrated activation reads its states again. It continues with the unsaved changes and the items only if it gets both.</item>
/// </list>
/// A deactivation alone discards nothing: Orleans turns it into a migration if a call is waiting when the silo stops.
/// </remarks>
/// <param name="silo">What the units of a silo share.</param>
/// <param name="id">The grain whose states it stores.</param>
/// <param name="activation">Null for a caller that uses the provider directly, and has no items.</param>
/// <param name="model">The class of the activation.</param>
internal sealed partial class UnitOfWork(UnitsOfWork silo, GrainId id, IGrainContext? activation = null, GrainModel? model = null)
    : IUnitOfWork
{
    private TrackedState[] _states = [];
    private Task _lastWrite = Task.CompletedTask;
    private bool _isAbandoned;

    public GrainId Id => id;

    public GrainModel? Model => model;

    public object? Grain => activation?.GrainInstance;

    /// <summary>Null unless the grain is event-sourced.</summary>
    public JournalFailure? Journal { get; } = model is { IsEventSourced: true } ? new JournalFailure() : null;

    /// <summary>Null until the grain stages an item.</summary>
    public StagedItems? Items { get; private set; }

    /// <summary>The txn of a handler's batch, while that runs.</summary>
    public HandlerTxn? Txn { get; private set; }

    public Task OnRead<T>(GranaryGrainStorage storage, string name, IGrainState<T> memory)
    {
        if (Track(storage, name, memory) is not { } state)
        {
            return silo.Outside(id, memory: null, typeof(T)).OnRead(storage, name, memory);
        }

        if (_unsaved?.GetValueOrDefault(state.Key) is { } unsaved)
        {
            return Resume(state, unsaved);
        }

        if (Txn is not null)
        {
            throw Abandon(new InvalidOperationException(
                $"{id} has read its state in an IQueueHandler, which would undo earlier items. Throw to discard a change."));
        }

        // Which of several states the items belong to is known only at the write.
        Items?.OnRead(state.Key);
        if (_states.Length == 1)
        {
            RequireNotUndone(state);
        }

        return Accept(state);
    }

    /// <summary>Takes a state that a caller without a grain has just read. That saves its write a read for the indexes.</summary>
    public void Adopt<T>(GranaryGrainStorage storage, string name, IGrainState<T> memory)
    {
        if (Track(storage, name, memory) is { Rules.Indexes: not [] } state && IndexWriter.TryIndex(state) is { } values)
        {
            state.Indexed = (state.ETag, values);
        }
    }

    public Task<bool> Store<T>(
        GranaryGrainStorage storage, string name, IGrainState<T> memory, bool isClear, StoreWrite? part,
        CancellationToken cancellationToken) => Track(storage, name, memory) is { } state
        ? Store(state, isClear, part, cancellationToken)
        : silo.Outside(id, memory, typeof(T)).Store(storage, name, memory, isClear, part, cancellationToken);

    /// <inheritdoc cref="IUnitOfWork.Store{T}" path="/summary"/>
    public Task<bool> Store(TrackedState state, bool isClear, StoreWrite? part, CancellationToken cancellationToken)
    {
        var storing = Start(state, isClear, part, cancellationToken);
        return state.Kind == StateKind.Journal ? EndIfRefused(storing, state) : storing;
    }

    /// <summary>Ends the activation without storing anything more. Returns the reason.</summary>
    public Exception Abandon(Exception reason)
    {
        if (!_isAbandoned && Txn is null)
        {
            LogAbandoned(silo.Logger, id, reason.Message);
        }

        _isAbandoned = true;
        Items?.Remove(static _ => true, reason.Message);
        Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationError, "A call has failed before its write."));
        return reason;
    }

    public void Deactivate(DeactivationReason reason) => activation?.Deactivate(reason, Journal?.Token ?? default);

    [LoggerMessage(2, LogLevel.Warning, "{Grain} is deactivated without its staged items and unsaved changes. A call has failed: {Reason}")]
    private static partial void LogAbandoned(ILogger logger, GrainId grain, string reason);

    private Task<bool> Start(TrackedState state, bool isClear, StoreWrite? part, CancellationToken cancellationToken)
    {
        try
        {
            RequireNotAbandoned();
            RequireNoOtherCallHalfway();
            RequireNotUndone(state);
            if (Txn is { Acknowledgement: null })
            {
                Txn.Defer(state, isClear);
                return Task.FromResult(false);
            }
        }
        catch (Exception refusal)
        {
            return Task.FromException<bool>(refusal);
        }

        var commit = Commit(state, isClear, part, cancellationToken);
        _lastWrite = commit;
        return commit;
    }

    private async Task<bool> EndIfRefused(Task<bool> storing, TrackedState journal)
    {
        try
        {
            return await storing;
        }
        catch (Exception refusal) when (JournalFailure.IsLasting(refusal, journal))
        {
            Abandon(refusal);
            return await Journal!.EndActivation(refusal);
        }
    }

    private async Task<bool> Commit(TrackedState state, bool isClear, StoreWrite? part, CancellationToken cancellationToken)
    {
        // The grain's other calls can run at any await, so everything is captured before the first.
        var key = state.Key;
        var etag = state.ETag;
        var items = Items?.Claim(key);
        CurrentCall?.IsHalfway = false;
        if (state.IsLost || (!isClear && HasExpired(state)))
        {
            throw new InconsistentStateException($"The state of {key} has expired.", storedEtag: null, etag);
        }

        var content = isClear ? null : state.Content;
        var expiresAt = state.Rules.ExpiryOf(content);
        var indexed = state.Rules.ValuesOf(content, id);
        var value = isClear ? default : state.Serialize();

        // A clear has no mark, because a full store rejects any put. Expiries come in bursts, so they first try with it.
        var isExpiry = isClear && activation is null && state.StoredExpiry <= silo.Clock.GetUtcNow();
        var isMarked = !isClear || isExpiry;
        var entries = indexed is null ? null : await silo.Indexes.Prepare(state, etag, indexed, isMarked, cancellationToken);
        var published = items is null or [] ? null : await StagedItems.Prepare(items, cancellationToken);
        var parts = StoreWrite.Combine(part, entries?.Write, published?.Write, Txn?.Acknowledgement);

        long? revision = null;
        for (var attempt = 1; revision is null; attempt++)
        {
            try
            {
                revision = isClear
                    ? await state.Storage.Delete(key, etag, parts, cancellationToken)
                    : await state.Storage.Put(key, etag, value, parts, cancellationToken);
            }
            catch (InconsistentStateException conflict) when (entries is not null && conflict.StoredEtag == etag)
            {
                if (!await silo.Indexes.ResolveConflict(entries, attempt, cancellationToken))
                {
                    throw;
                }

                entries = await silo.Indexes.Prepare(state, etag, indexed!, isMarked, cancellationToken);
                parts = StoreWrite.Combine(part, entries.Write, published?.Write, Txn?.Acknowledgement);
            }
            catch (GranaryException full) when (isExpiry && parts?.Mark is not null && full.StatusCode == StatusCode.ResourceExhausted)
            {
                parts = parts with { Mark = null };
            }
            catch (Exception unknown) when (isClear && etag is null && published is not null && MayHaveHappened(unknown))
            {
                // The clear of a missing state changes no ETag that would keep a second attempt from publishing its items again.
                Abandon(unknown);
                throw;
            }
        }

        // A handler has its new state object already, and one that it has left alone stays.
        if (isClear && Txn is null)
        {
            state.Reset();
        }

        state.ETag = isClear ? null : ETags.Of(revision.Value);
        state.Exists = !isClear;
        state.Indexed = (state.ETag, indexed);
        if (published is not null)
        {
            Items!.Remove(items!.ToHashSet().Contains, failure: null);
        }

        _unsaved?.Remove(key);
        Txn?.IsStored = true;
        SetExpiry(state, expiresAt);
        await (published?.Complete(revision.Value) ?? Task.CompletedTask);
        return true;

        static bool MayHaveHappened(Exception error) => error is GranaryException { MayHaveHappened: true } or OperationCanceledException;
    }

    private void RequireNotUndone(TrackedState state)
    {
        if (Items?.IsUndone(state.Key) is true)
        {
            throw Abandon(new InvalidOperationException(
                $"{id} has read its state between staging an item and writing. Read it first, or call GranaryOutbox.Clear to discard " +
                "the items with the changes."));
        }
    }

    private void RequireNotAbandoned()
    {
        if (_isAbandoned)
        {
            throw new InvalidOperationException(
                $"{id} stores nothing more, because its state may have a part of a call that has failed. Its next activation starts " +
                "from the stored state.");
        }
    }

    // Clears a state that is read after its time. The clear has the ETag of that read, so it fails if a write has moved the time.
    private async Task Accept(TrackedState state)
    {
        // Those calls hold the old object, or have changed it. Their next write would store the rest of their change by itself.
        state.IsLost |= HasExpired(state) && (HasOtherCalls || state.Kind == StateKind.Journal);
        while (state.StoredExpiry <= silo.Clock.GetUtcNow())
        {
            try
            {
                // Outside the grain's turn, so that none of its staged items go with this. The registered provider may be that of a move.
                await Task.Run(() => state.ClearIn(silo.RegisteredStorage(state.Storage.Name)));
                state.Reset();
                (state.ETag, state.Exists) = (null, false);
            }
            catch (InconsistentStateException)
            {
                await state.ReadAgain();
            }
        }

        SetExpiry(state, state.StoredExpiry);
    }

    // The timer can be late, and a call must not see an expired state meanwhile.
    private async Task DropExpired()
    {
        Deactivate(ExpiryTimer.Reason);
        foreach (var state in Array.FindAll(_states, state => state.Kind == StateKind.Plain && HasExpired(state)))
        {
            await state.ReadAgain();
            Items?.OnRead(state.Key);
            Items?.Remove(_ => _states.Length == 1, failure: "The state has expired.");
            await Accept(state);
        }
    }

    private bool HasExpired(TrackedState state) => state.ExpiresAt is { } time && time <= silo.Clock.GetUtcNow();

    private void SetExpiry(TrackedState state, DateTimeOffset? time)
    {
        if (time == state.ExpiresAt || activation is null)
        {
            return;
        }

        state.ExpiresAt = time;
        activation.ActivationServices.GetRequiredService<ExpiryTimer>().Set(this, _states.Min(static one => one.ExpiresAt));
    }

    // Returns null for what a grain stores by calling the provider itself, to which no item belongs.
    private TrackedState<T>? Track<T>(GranaryGrainStorage storage, string name, IGrainState<T> memory)
    {
        foreach (var known in _states)
        {
            if (known is TrackedState<T> same && known.Storage == storage && known.Name == name)
            {
                same.Memory = memory;
                return same;
            }
        }

        var declared = activation is null ? null : silo.Models.StateOf(id, storage.Name, name);
        if (declared is null && !_isSettingUp)
        {
            return null;
        }

        var state = new TrackedState<T>(storage, name, id, silo.RulesOf(typeof(T)))
        {
            Memory = memory,
            Declared = declared,
            Migrates = _isSettingUp && declared is null or { Kind: StateKind.Plain },
            IsWrapped = activation is not null && silo.Models.StorageKindOf(declared?.Storage ?? storage.Name) != StorageKind.Granary,
        };
        if (state.IsWrapped)
        {
            silo.Remember(memory, this);
        }

        _states = [.. _states, state];
        return state;
    }
}
