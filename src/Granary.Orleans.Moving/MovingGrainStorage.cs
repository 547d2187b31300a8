using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Storage;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Granary's grain storage, which takes each state that it lacks from the old provider.</summary>
/// <remarks>
/// <list type="number">
/// <item>The old provider is only read, and its states do not change during the move.</item>
/// <item>A state that has neither a key nor a tombstone in Granary is the old provider's. Otherwise that one is outdated.</item>
/// <item>A move is one conditional write, which requires that both are missing. A kill or a race cannot leave half of it.</item>
/// <item>A clear writes the tombstone before it deletes the key. Tombstones stay, because the way back needs them too.</item>
/// <item>The key that finishes the move acts as a tombstone for all states. Only then may silos join that write none.</item>
/// <item>A writer that has not read the state moves it first, so that its ETag is checked against the old state too.</item>
/// <item>A state that a full store cannot take is served from the old provider, so that its grain can still clear it.</item>
/// </list>
/// A miss is remembered only in memory, so reading grains that do not exist stores nothing.
/// </remarks>
internal sealed class MovingGrainStorage(
    StoragePair storages, IGranaryClient client, MoveKeys keys, OldStoreUsage usage, StoreFaultLog faults)
    : IGranaryStorage, ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>Of a state that is served from the old provider.</summary>
    public const string UnmovedETag = "unmoved";

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly string _finished = keys.Finished(storages.Data);

    // For a grain's state object, the tombstone key of the state that it has found missing.
    private readonly ConditionalWeakTable<object, string> _misses = [];

    public string? ServedName => storages.Own.ServedName;

    // Orleans finds a provider's start-up code through the provider's name, which this instance has taken over.
    public void Participate(ISiloLifecycle lifecycle) => (storages.Old as ILifecycleParticipant<ISiloLifecycle>)?.Participate(lifecycle);

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var (read, _) = await ReadOrMove<T>(stateName, grainId, mayStay: true, cancellationToken);
        grainState.State = read.State;
        grainState.ETag = read.ETag;
        grainState.RecordExists = read.RecordExists;
        await storages.Own.ReportRead(stateName, grainId, grainState);
        if (!read.RecordExists)
        {
            _misses.AddOrUpdate(grainState, keys.Tombstone(storages.Name, stateName, grainId));
        }
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        // An ETag matches only a state that is in Granary already.
        if (grainState.ETag is null && !HasFoundMissing(stateName, grainId, grainState))
        {
            await Move<T>(stateName, grainId, cancellationToken);
        }
        else if (grainState.ETag == UnmovedETag)
        {
            // If another writer has moved it, the ETag matches nothing.
            var (moved, hasMoved) = await ReadOrMove<T>(stateName, grainId, mayStay: false, cancellationToken);
            grainState.ETag = hasMoved ? moved.ETag : UnmovedETag;
        }

        await storages.Own.WriteStateAsync(stateName, grainId, grainState, cancellationToken);
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var tombstone = StoreWrite.Put(keys.Tombstone(storages.Name, stateName, grainId), RuntimeTypeNameFormatter.Format(typeof(T)));
        if (grainState.ETag == UnmovedETag)
        {
            await ClearUnmoved(stateName, grainId, grainState, tombstone, cancellationToken);
            return;
        }

        // The ETag may be wrong, and then the tombstone must not hide a state that has not moved.
        if (!HasFoundMissing(stateName, grainId, grainState))
        {
            await Move<T>(stateName, grainId, cancellationToken);
        }

        await faults.Observe(_batcher.Write(tombstone, cancellationToken));
        await storages.Own.ClearStateAsync(stateName, grainId, grainState, cancellationToken);
    }

    /// <summary>Returns false if the state has already moved, or does not exist.</summary>
    public async Task<bool> Move<T>(string stateName, GrainId grainId, CancellationToken cancellationToken) =>
        (await ReadOrMove<T>(stateName, grainId, mayStay: false, cancellationToken)).HasMoved;

    // The tombstone alone clears such a state, so it is a part of the clear's txn, which requires that the state has not moved since.
    private async Task ClearUnmoved<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, StoreWrite tombstone, CancellationToken cancellationToken)
    {
        var isCleared = false;
        try
        {
            grainState.ETag = null;
            isCleared = await faults.Observe(storages.Own.Clear(stateName, grainId, grainState, tombstone, cancellationToken));
        }
        finally
        {
            grainState.ETag ??= isCleared ? null : UnmovedETag;
        }
    }

    private bool HasFoundMissing(string stateName, GrainId grainId, object grainState) =>
        _misses.TryGetValue(grainState, out var missing) && missing == keys.Tombstone(storages.Name, stateName, grainId);

    private async Task<(GrainState<T> State, bool HasMoved)> ReadOrMove<T>(
        string stateName, GrainId grainId, bool mayStay, CancellationToken cancellationToken)
    {
        var state = new GrainState<T>();
        await storages.Own.ReadStored(stateName, grainId, state, cancellationToken);
        if (state.RecordExists)
        {
            return (state, false);
        }

        var tombstone = keys.Tombstone(storages.Name, stateName, grainId);
        if (await IsOldStateCurrent(tombstone, cancellationToken))
        {
            var old = new GrainState<T>(state.State);
            await ReadOld(stateName, grainId, old, cancellationToken);
            if (!old.RecordExists)
            {
                return (state, false);
            }

            try
            {
                state.State = old.State;
                Condition[] guards = [When.IsMissing(tombstone), When.IsMissing(_finished)];
                await storages.Own.WriteStateAsync(stateName, grainId, state, guards, cancellationToken);
                return (state, true);
            }
            catch (InconsistentStateException)
            {
                // Another activation has moved it, and may have changed or cleared it since.
            }
            catch (GranaryException full) when (mayStay && full.Reason is FailureReason.StoreFull or FailureReason.PrefixFull)
            {
                return (new GrainState<T>(old.State, UnmovedETag) { RecordExists = true }, false);
            }
        }

        // A tombstone may be newer than the first read, and its clear may have failed.
        await storages.Own.ReadStored(stateName, grainId, state, cancellationToken);
        return (state, false);
    }

    private async Task<bool> IsOldStateCurrent(string tombstone, CancellationToken cancellationToken)
    {
        var read = await client.Txn().If(When.IsMissing(tombstone), When.IsMissing(_finished)).CommitAsync(cancellationToken);
        return read.HasSucceeded;
    }

    private async Task ReadOld<T>(string stateName, GrainId grainId, GrainState<T> state, CancellationToken cancellationToken)
    {
        try
        {
            await storages.Old.ReadStateAsync(stateName, grainId, state, cancellationToken);
            state.RecordExists |= HasUnreportedState(state);
            usage.CountRead(storages.Name, grainId, state.RecordExists);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            usage.CountFailure(storages.Name, grainId, failure);
            throw;
        }
    }

    // An application's own provider may predate RecordExists. Orleans' providers also have an ETag for a state that has been cleared.
    private bool HasUnreportedState<T>(GrainState<T> state) =>
        state is { RecordExists: false, State: not null }
        && !storages.Old.GetType().IsFromOrleans()
        && storages.Old is not GranaryGrainStorage
        && state.ETag is { Length: > 0 }
        && !storages.Serializer.Serialize(state.State).ToMemory().Span.SequenceEqual(storages.Own.Serialize(storages.Own.New<T>()).Span);
}
