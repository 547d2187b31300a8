using System.Collections.Concurrent;
using System.Reflection;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Models;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Serialization;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Applies the states and the tombstones of one of Granary's grain storages to the old provider.</summary>
internal sealed class StateCopyBack(
    StoragePair storages,
    GranaryMoveOptions options,
    IGranaryClient client,
    MoveKeys keys,
    GrainModels models,
    TypeConverter types,
    IActivatorProvider activators,
    ILogger<StateCopyBack> logger,
    RecordedStates? recorded = null)
{
    private const int NamedStates = 10;

    private static readonly MethodInfo CopyOfType = Method(nameof(CopyAs));
    private static readonly MethodInfo CheckOfType = Method(nameof(IsChangedAs));

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);

    private string Entry => $"values/{storages.Name}";

    private string Remedy =>
        "Orleans' default serializer leaves out private fields, and replaces false, 0 and null with a member's initializer. Change the " +
        $"class or the old provider's serializer, or to accept that, {GranaryMoveOptions.RemedyOf(Entry)}.";

    /// <summary>Refuses the copy if the old provider's serializer would change a state. It writes nothing.</summary>
    public async Task Check(CopyBackPlan plan, CancellationToken cancellationToken)
    {
        if (storages.OldOptions is not [{ GrainStorageSerializer: { } serializer }] || options.Abandoned.Contains(Entry))
        {
            return;
        }

        ConcurrentQueue<StoredState> changed = new();
        await new BulkCopy($"Checking the states for the old provider '{storages.Name}'", logger).Run(
            StoredState.List(client, storages.Own, withValues: false, cancellationToken).Where(plan.Differs),
            async (state, token) =>
            {
                var type = await DeclaredType(state, token) ?? await TypeInText(state, token);
                if (await (Task<bool>)CheckOfType.MakeGenericMethod(type).Invoke(this, [state, serializer, token])!)
                {
                    changed.Enqueue(state);
                }

                return false;
            },
            cancellationToken);
        if (!changed.IsEmpty)
        {
            throw new OrleansConfigurationException(
                $"The old provider '{storages.Name}' would change {changed.Count} states, such as " +
                $"{string.Join(", ", changed.Take(NamedStates))}. Nothing was copied. {Remedy}");
        }
    }

    // Deletions come first, because the old provider may keep several of these states under one key.
    public async Task Run(CopyBackPlan plan, CancellationToken cancellationToken)
    {
        await new BulkCopy($"Clearing states in the old provider '{storages.Name}'", logger).Run(
            StoredState.List(client, keys.TombstonesOf(storages.Name), suffix: "", withValues: false, cancellationToken).Where(plan.Clears),
            async (state, token) => await Copy(state, await DeclaredType(state, token) ?? await TypeInTombstone(state, token), token),
            cancellationToken);
        await new BulkCopy($"Clearing the states that Granary lacks in the old provider '{storages.Name}'", logger).Run(
            plan.Surplus.ToAsyncEnumerable(), Clear, cancellationToken);
        var states = plan.HasChanges ? StoredState.List(client, storages.Own, withValues: false, cancellationToken) : null;
        await new BulkCopy($"Copying states to the old provider '{storages.Name}'", logger).Run(
            states?.Where(plan.Copies) ?? AsyncEnumerable.Empty<StoredState>(),
            async (state, token) => await Copy(state, await DeclaredType(state, token) ?? await TypeInText(state, token), token),
            cancellationToken);
    }

    private static MethodInfo Method(string name) => typeof(StateCopyBack).GetMethod(name, BindingFlags.Instance | BindingFlags.NonPublic)!;

    // A provider needs no type to clear a state.
    private async Task<bool> Clear(OldRow row, CancellationToken cancellationToken)
    {
        await RequireIncomplete(cancellationToken);
        var state = new GrainState<int>(0, row.ETag) { RecordExists = true };
        await storages.Old.ClearStateAsync(row.StateName, row.Grain, state, cancellationToken);
        return true;
    }

    // If this silo has lost the lock, another may be serving. What that saves after this check changes the ETag that was read before.
    private async Task RequireIncomplete(CancellationToken cancellationToken)
    {
        if (await _batcher.Get(keys.CopiedBack(storages.Data), cancellationToken) is not null)
        {
            throw new InvalidOperationException("Another silo has completed the copy. Start this one again.");
        }
    }

    // The name in a state's text may be that of a class which has been renamed since.
    private async Task<Type?> DeclaredType(StoredState state, CancellationToken cancellationToken)
    {
        var declared = models.StateOf(state.Grain, storages.Name, state.Name)?.Type;
        if (declared is not null || recorded is null)
        {
            return declared;
        }

        var address = new StateAddress(storages.Own, state.Name, state.Grain);
        await recorded.Learn(address, cancellationToken);
        return recorded.TypeOf(address);
    }

    private async Task<Type> TypeInTombstone(StoredState state, CancellationToken cancellationToken) =>
        Resolve((await _batcher.Get(state.Stored.Key, cancellationToken))?.Value.ToString());

    private async Task<Type> TypeInText(StoredState state, CancellationToken cancellationToken)
    {
        var stored = await storages.Own.Read(state.Stored.Key, cancellationToken);
        var name = stored is null ? null : StateContents.TypeNameIn(stored.Value.Span);
        return Resolve(Header.Of(name).TypeName);
    }

    // The name comes from the store, so Orleans' list of allowed types applies.
    private Type Resolve(string? name)
    {
        try
        {
            return types.Parse(name ?? throw new TypeLoadException("The stored state names no type."));
        }
        catch (Exception failure) when (failure is InvalidOperationException or TypeLoadException)
        {
            throw UnknownType(failure);
        }
    }

    private static InvalidOperationException UnknownType(Exception cause) => new(
        "No grain class of this silo declares the state, and it names no allowed type. Add the class, or delete the key.", cause);

    private Task<bool> Copy(StoredState state, Type type, CancellationToken cancellationToken) =>
        (Task<bool>)CopyOfType.MakeGenericMethod(type).Invoke(this, [state, cancellationToken])!;

    private async Task<bool> IsChangedAs<T>(StoredState state, IGrainStorageSerializer old, CancellationToken cancellationToken)
    {
        var own = new GrainState<T>();
        await storages.Own.ReadStored(state.Name, state.Grain, own, cancellationToken);
        return !AreEqual(own, new GrainState<T>(old.Deserialize<T>(old.Serialize(own.State))!));
    }

    private async Task<bool> CopyAs<T>(StoredState state, CancellationToken cancellationToken)
    {
        var own = new GrainState<T>();
        await storages.Own.ReadStored(state.Name, state.Grain, own, cancellationToken);
        var old = await ReadOld<T>(state, cancellationToken);
        if (own.RecordExists == old.RecordExists && (!own.RecordExists || AreEqual(own, old)))
        {
            return false;
        }

        await RequireIncomplete(cancellationToken);
        if (!own.RecordExists)
        {
            await storages.Old.ClearStateAsync(state.Name, state.Grain, old, cancellationToken);
            return true;
        }

        old.State = own.State;
        await storages.Old.WriteStateAsync(state.Name, state.Grain, old, cancellationToken);

        // The provider's serializer may be unknown, so that only this read shows what it does.
        var returned = await ReadOld<T>(state, cancellationToken);
        if (!options.Abandoned.Contains(Entry) && !AreEqual(own, returned))
        {
            throw new InvalidOperationException($"The old provider returns it differently than it was written. {Remedy}");
        }

        return true;
    }

    // Orleans passes a provider an initial state, on which some rely.
    private async Task<GrainState<T>> ReadOld<T>(StoredState state, CancellationToken cancellationToken)
    {
        var old = new GrainState<T>(activators.GetActivator<T>().Create());
        await storages.Old.ReadStateAsync(state.Name, state.Grain, old, cancellationToken);
        return old;
    }

    private bool AreEqual<T>(GrainState<T> one, GrainState<T> other) =>
        storages.Serializer.Serialize(one.State).ToMemory().Span.SequenceEqual(storages.Serializer.Serialize(other.State).ToMemory().Span);
}
