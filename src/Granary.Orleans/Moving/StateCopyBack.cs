using System.Reflection;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Serialization;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.TypeSystem;

namespace Granary.Orleans.Moving;

/// <summary>Applies the states and the tombstones of one of Granary's grain storages to the old provider.</summary>
internal sealed partial class StateCopyBack(
    StoragePair storages,
    IGranaryClient client,
    MoveKeys keys,
    GrainModels models,
    TypeConverter types,
    IActivatorProvider activators,
    ILogger<StateCopyBack> logger)
{
    private static readonly MethodInfo CopyOfType =
        typeof(StateCopyBack).GetMethod(nameof(CopyAs), BindingFlags.Instance | BindingFlags.NonPublic)!;

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly MessageThrottle _differences = new(TimeProvider.System, TimeSpan.FromMinutes(1), messages: 10);

    // Deletions come first, because the old provider may keep several of these states under one key.
    public async Task Run(CopyBackPlan plan, CancellationToken cancellationToken)
    {
        await new BulkCopy($"Clearing states in the old provider '{storages.Name}'", logger).Run(
            StoredState.List(client, keys.TombstonesOf(storages.Name), suffix: "", withValues: false, cancellationToken).Where(plan.Clears),
            async (state, token) => await Copy(state, DeclaredType(state) ?? await TypeInTombstone(state, token), token),
            cancellationToken);
        await new BulkCopy($"Clearing the states that Granary lacks in the old provider '{storages.Name}'", logger).Run(
            plan.Surplus.ToAsyncEnumerable(), Clear, cancellationToken);
        var states = plan.HasChanges ? StoredState.List(client, storages.Own, withValues: false, cancellationToken) : null;
        await new BulkCopy($"Copying states to the old provider '{storages.Name}'", logger).Run(
            states?.Where(plan.Copies) ?? AsyncEnumerable.Empty<StoredState>(),
            async (state, token) => await Copy(state, DeclaredType(state) ?? await TypeInText(state, token), token),
            cancellationToken);
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The old provider returns the state {Key} differently than it was written. Orleans' default serializer leaves out private " +
        "fields, and replaces false, 0 and null with a member's initializer.{Suffix}")]
    private static partial void LogDifference(ILogger logger, string key, string suffix);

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

    private Type? DeclaredType(StoredState state) => models.StateOf(state.Grain, storages.Name, state.Name)?.Type;

    private async Task<Type> TypeInTombstone(StoredState state, CancellationToken cancellationToken) =>
        Resolve((await _batcher.Get(state.Stored.Key, cancellationToken))?.Value.ToString());

    private async Task<Type> TypeInText(StoredState state, CancellationToken cancellationToken)
    {
        var stored = await storages.Own.Read(state.Stored.Key, cancellationToken);
        var name = stored is null ? null : StateContents.TypeNameIn(stored.Value.Span);
        return Resolve(Header.Of(start: 0, id: null, name).TypeName);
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

        // The old provider's serializer may write what it cannot read.
        if (!AreEqual(own, await ReadOld<T>(state, cancellationToken)) && _differences.TryPass(out var suffix))
        {
            LogDifference(logger, $"{state}", suffix);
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
