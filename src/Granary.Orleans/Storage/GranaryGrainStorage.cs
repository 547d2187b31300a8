using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Serialization;
using Granary.Orleans.Serialization.Objects;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Stores each grain state as the value of a key, with the mod revision as its ETag.</summary>
/// <remarks>
/// A state that is too large for one request has an empty value, and a second key that refers to its <see cref="StateChunks"/>. Reads and
/// writes first assume that a state has none. An <see cref="IUnitOfWork"/> decides what else a txn has. Without <c>units</c>, the provider
/// changes only the states, which the indexes then take for those of a foreign writer.
/// </remarks>
internal sealed class GranaryGrainStorage(
    string name, GranaryGrainStorageOptions options, IGranaryClient client, IOptions<ClusterOptions> cluster, IActivatorProvider activators,
    StoreFaultLog faults, UnitSource? units = null) : IGranaryStorage
{
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly StateSizeLimit _sizeLimit = new(options.PieceBytes, faults);

    public string Name => name;

    /// <summary>The prefix of this provider's keys.</summary>
    public string Prefix { get; } = $"{OrleansKeys.Storage(cluster.Value.ServiceId)}{Uri.EscapeDataString(name)}/";

    private StateChunks Chunks => field ??= new StateChunks(client, Prefix, options.PieceBytes);

    /// <summary>Gives a grain's state object what was read, or a new state.</summary>
    public static void Fill<T>(IGrainState<T> grainState, T? content)
    {
        grainState.State = content;
        UnknownMembers.Pass(content, grainState);
    }

    public string? ServedName => units is null ? null : name;

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        await ReadStored(stateName, grainId, grainState, cancellationToken);
        await ReportRead(stateName, grainId, grainState);
    }

    /// <summary>Reads a state even if it has expired. A read for a grain must be followed by <see cref="ReportRead"/>.</summary>
    public async Task ReadStored<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        if (await Read(KeyOf(stateName, grainId), cancellationToken) is { } stored)
        {
            Fill(grainState, Deserialize<T>(stored.Value));
            grainState.ETag = ETags.Of(stored.ModRevision);
            grainState.RecordExists = true;
        }
        else
        {
            Reset(grainState);
        }
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken) =>
        units?.Invoke(grainId, grainState, typeof(T)).Store(this, stateName, grainState, isClear: false, part: null, cancellationToken)
        ?? WriteStateAsync(stateName, grainId, grainState, guards: [], cancellationToken);

    /// <summary>Stores only a state. It also throws <see cref="InconsistentStateException"/> if a guard does not hold.</summary>
    public async Task WriteStateAsync<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, Condition[] guards, CancellationToken cancellationToken)
    {
        var key = KeyOf(stateName, grainId);
        var guarded = new StoreWrite(key, ValueBytes: 0) { If = guards };
        grainState.ETag = ETags.Of(await Put(key, grainState.ETag, SerializeContent(grainState), guarded, cancellationToken));
        grainState.RecordExists = true;
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken) =>
        Clear(stateName, grainId, grainState, part: null, cancellationToken);

    /// <summary>Clears a state in one txn with another write. Returns false if a handler's txn does that later.</summary>
    public async Task<bool> Clear<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, StoreWrite? part, CancellationToken cancellationToken)
    {
        if (units is not null)
        {
            return await units(grainId, grainState, typeof(T)).Store(this, stateName, grainState, isClear: true, part, cancellationToken);
        }

        await Delete(KeyOf(stateName, grainId), grainState.ETag, part, cancellationToken);
        Reset(grainState);
        return true;
    }

    /// <summary>Replaces the state that has an ETag, in one txn with other writes. Returns the revision.</summary>
    /// <exception cref="InconsistentStateException">The state has another ETag, or a condition of the others does not hold.</exception>
    public Task<long> Put(Bytes key, string? etag, ReadOnlyMemory<byte> value, StoreWrite? others, CancellationToken cancellationToken)
    {
        // A large state leaves the request to the others.
        var sharesRequest = value.Length <= options.PieceBytes / 8 || value.Length + (others?.EstimatedBytes ?? 0) <= options.PieceBytes;
        var keys = new StateKeys(key, others);
        return faults.Observe(sharesRequest
            ? Replace(keys, etag, StoreWrite.Put(key, value), cancellationToken)
            : WriteInChunks(keys, etag, value, cancellationToken));
    }

    /// <inheritdoc cref="Put"/>
    public Task<long> Delete(Bytes key, string? etag, StoreWrite? others, CancellationToken cancellationToken) =>
        faults.Observe(Replace(new StateKeys(key, others), etag, new StoreWrite(key, ValueBytes: 0, Op.Delete(key)), cancellationToken));

    /// <summary>Returns a state's key-value, with the content of its chunks if it has any.</summary>
    public async ValueTask<KeyValue?> Read(Bytes key, CancellationToken cancellationToken)
    {
        var stored = await _batcher.Get(key, cancellationToken);
        return stored is { Value.IsEmpty: true } ? await ReadAt(key, revision: 0, cancellationToken) : stored;
    }

    /// <summary>The same as of a revision, or for 0 of the current one.</summary>
    public async Task<KeyValue?> ReadAt(Bytes key, long revision, CancellationToken cancellationToken)
    {
        var keys = new StateKeys(key);
        var at = new RangeOptions { Revision = revision };
        Bytes incomplete = default;
        while (true)
        {
            var read = await client.Txn().Then(Op.Range(keys.State, at), Op.Range(keys.Reference, at)).CommitAsync(cancellationToken);
            var state = read.Results[0].Range!.KeyValues.SingleOrDefault();
            if (state is null || read.Results[1].Range!.KeyValues is not [var reference])
            {
                return state;
            }

            if (await Chunks.Read(reference.Value, at, cancellationToken) is { } value)
            {
                return state with { Value = value };
            }

            // Usually the state has been replaced during the read.
            incomplete = reference.Value != incomplete ? reference.Value : throw new InvalidOperationException(
                $"The chunks of {keys.State} are incomplete: they were modified outside this provider.");
        }
    }

    public T? Deserialize<T>(Bytes value) => StateDeserialization.Read<T>(options, new BinaryData(value.Memory));

    public ReadOnlyMemory<byte> Serialize<T>(T state) => options.GrainStorageSerializer.Serialize(state).ToMemory();

    /// <summary>Also writes the members that the stored state had and its class lacks, even if the grain has replaced the object.</summary>
    public ReadOnlyMemory<byte> SerializeContent<T>(IGrainState<T> grainState) => options.GrainStorageSerializer is JsonStateSerializer own
        ? own.Serialize(grainState.State, UnknownMembers.Of(grainState)).ToMemory()
        : Serialize(grainState.State);

    /// <summary>Returns the state of a grain that has stored none.</summary>
    public T New<T>() => activators.GetActivator<T>().Create();

    /// <inheritdoc cref="IUnitOfWork.OnRead"/>
    public Task ReportRead<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        units?.Invoke(grainId, memory: null, typeof(T)).OnRead(this, stateName, grainState) ?? Task.CompletedTask;

    public string KeyOf(string stateName, GrainId grainId) => $"{Prefix}{Uri.EscapeDataString(stateName)}/{grainId}/state";

    private static Condition IsCurrent(StateKeys keys, string? etag) =>
        etag is null ? When.IsMissing(keys.State) : When.ModRevision(keys.State) == ETags.Revision(etag);

    private void Reset<T>(IGrainState<T> grainState)
    {
        Fill(grainState, New<T>());
        grainState.ETag = null;
        grainState.RecordExists = false;
    }

    private async Task<long> Replace(StateKeys keys, string? etag, StoreWrite write, CancellationToken cancellationToken)
    {
        // Looking up the state again costs less than looking up a missing key. A clear must also find the chunks of an edited state.
        var isOverwrite = etag is not null && write.ValueBytes > 0;
        var hasNoChunks = isOverwrite ? When.Value(keys.State) != default(Bytes) : When.IsMissing(keys.Reference);
        write = write with { If = [IsCurrent(keys, etag), hasNoChunks] };
        var replaced = await _batcher.Write(write.With(keys.Others), cancellationToken);
        return replaced.HasSucceeded
            ? replaced.Revision
            : await ReplaceChunks(keys, etag, client.Txn().Then(write.Then).Then(Op.Delete(keys.Reference)), cancellationToken);
    }

    private async Task<long> WriteInChunks(StateKeys keys, string? etag, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        _sizeLimit.Check(keys.State, value.Length);
        return await Chunks.Write(keys.State, value, Commit, cancellationToken);

        Task<long> Commit(Txn txn, string reference) =>
            ReplaceChunks(keys, etag, txn.Then(Op.Put(keys.State, default), Op.Put(keys.Reference, reference)), cancellationToken);
    }

    // Atomically checks the ETag, writes the new state and deletes the chunks of the old one.
    private async Task<long> ReplaceChunks(StateKeys keys, string? etag, Txn txn, CancellationToken cancellationToken)
    {
        var reference = await _batcher.Get(keys.Reference, cancellationToken);
        if (reference is not null)
        {
            txn.Then(Op.Delete(Chunks.KeysOf(reference.Value)));
        }

        var replaced = await txn
            .If([IsCurrent(keys, etag), When.ModRevision(keys.Reference) == (reference?.ModRevision ?? 0), .. keys.Others?.If ?? []])
            .Then(keys.Others?.MarkedThen ?? [])
            .Else(Op.Range(keys.State, new RangeOptions { KeysOnly = true }))
            .CommitAsync(cancellationToken);
        if (!replaced.HasSucceeded)
        {
            var stored = replaced.Results[0].Range!.KeyValues is [var state] ? ETags.Of(state.ModRevision) : null;
            var cause = stored is null && etag is not null ? "has expired, or was cleared" : "was changed";
            throw new InconsistentStateException($"The state of {keys.State} {cause} by another writer.", stored, etag);
        }

        return replaced.Revision;
    }

    /// <param name="State">The key of a state.</param>
    /// <param name="Others">Conditions and operations on other keys, which belong to the txn that replaces it.</param>
    private readonly record struct StateKeys(Bytes State, StoreWrite? Others = null)
    {
        public Bytes Reference => (byte[])[.. State.Span[..^"state".Length], .. "pieces"u8];
    }
}

/// <summary>A provider of Granary's own.</summary>
internal interface IGranaryStorage : IGrainStorage
{
    /// <summary>The name under which it keeps states in the silo's store. Null if it writes them without their units of work.</summary>
    string? ServedName { get; }
}
