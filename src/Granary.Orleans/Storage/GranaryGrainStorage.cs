using Granary.Client;
using Granary.Orleans.Batching;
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
/// writes first assume that a state has none.
/// </remarks>
internal sealed class GranaryGrainStorage(
    string name, GranaryGrainStorageOptions options, IGranaryClient client, IOptions<ClusterOptions> cluster, IActivatorProvider activators,
    StoreFaultLog faults) : IGrainStorage
{
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly StateSizeLimit _sizeLimit = new(options.PieceBytes, faults);

    /// <summary>The prefix of this provider's keys.</summary>
    public string Prefix { get; } = $"{PrefixOf(cluster.Value.ServiceId)}{Uri.EscapeDataString(name)}/";

    private StateChunks Chunks => field ??= new StateChunks(client, Prefix, options.PieceBytes);

    /// <summary>Returns the prefix of all grain state of a service.</summary>
    public static string PrefixOf(string serviceId) => $"orleans/{Uri.EscapeDataString(serviceId)}/storage/";

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var keys = KeysOf(stateName, grainId);
        var stored = await _batcher.Get(keys.State, cancellationToken);
        if (stored is { Value.IsEmpty: true })
        {
            stored = await ReadWithChunks(keys, cancellationToken);
        }

        if (stored is null)
        {
            Reset(grainState);
            return;
        }

        grainState.State = StateDeserialization.Read<T>(options, new BinaryData(stored.Value.Memory));
        grainState.ETag = ETags.Of(stored.ModRevision);
        grainState.RecordExists = true;
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken) =>
        WriteStateAsync(stateName, grainId, grainState, guards: [], cancellationToken);

    /// <summary>Also throws <see cref="InconsistentStateException"/> if one of the guards does not hold.</summary>
    public async Task WriteStateAsync<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, Condition[] guards, CancellationToken cancellationToken)
    {
        var keys = KeysOf(stateName, grainId) with { Guards = guards };
        var value = options.GrainStorageSerializer.Serialize(grainState.State).ToMemory();
        var writing = value.Length <= options.PieceBytes
            ? Replace(keys, grainState.ETag, StoreWrite.Put(keys.State, value), cancellationToken)
            : WriteInChunks(keys, grainState.ETag, value, cancellationToken);
        grainState.ETag = ETags.Of(await faults.Observe(writing));
        grainState.RecordExists = true;
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var keys = KeysOf(stateName, grainId);
        await Replace(keys, grainState.ETag, new StoreWrite(keys.State, ValueBytes: 0, Op.Delete(keys.State)), cancellationToken);
        Reset(grainState);
    }

    private static Condition IsCurrent(StateKeys keys, string? etag) =>
        etag is null ? When.IsMissing(keys.State) : When.ModRevision(keys.State) == ETags.Revision(etag);

    private void Reset<T>(IGrainState<T> grainState)
    {
        grainState.State = activators.GetActivator<T>().Create();
        grainState.ETag = null;
        grainState.RecordExists = false;
    }

    private async Task<KeyValue?> ReadWithChunks(StateKeys keys, CancellationToken cancellationToken)
    {
        Bytes incomplete = default;
        while (true)
        {
            var read = await client.Txn().Then(Op.Range(keys.State), Op.Range(keys.Reference)).CommitAsync(cancellationToken);
            var state = read.Results[0].Range!.KeyValues.SingleOrDefault();
            if (state is null || read.Results[1].Range!.KeyValues is not [var reference])
            {
                return state;
            }

            if (await Chunks.Read(reference.Value, cancellationToken) is { } value)
            {
                return state with { Value = value };
            }

            // Usually the state has been replaced during the read.
            incomplete = reference.Value != incomplete ? reference.Value : throw new InvalidOperationException(
                $"The chunks of {keys.State} are incomplete: they were modified outside this provider.");
        }
    }

    private async Task<long> Replace(StateKeys keys, string? etag, StoreWrite write, CancellationToken cancellationToken)
    {
        Condition[] conditions = [IsCurrent(keys, etag), When.IsMissing(keys.Reference), .. keys.Guards];
        var replaced = await _batcher.Write(write with { If = conditions }, cancellationToken);
        return replaced.HasSucceeded
            ? replaced.Revision
            : await ReplaceChunks(keys, etag, client.Txn().Then(write.Then).Then(Op.Delete(keys.Reference)), cancellationToken);
    }

    private async Task<long> WriteInChunks(StateKeys keys, string? etag, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        await _sizeLimit.Check(keys.State, value.Length, cancellationToken);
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
            .If([IsCurrent(keys, etag), When.ModRevision(keys.Reference) == (reference?.ModRevision ?? 0), .. keys.Guards])
            .Else(Op.Range(keys.State, new RangeOptions { KeysOnly = true }))
            .CommitAsync(cancellationToken);
        if (!replaced.HasSucceeded)
        {
            var stored = replaced.Results[0].Range!.KeyValues is [var state] ? ETags.Of(state.ModRevision) : null;
            throw new InconsistentStateException($"The state of {keys.State} was changed by another writer.", stored, etag);
        }

        return replaced.Revision;
    }

    private StateKeys KeysOf(string stateName, GrainId grainId) => new($"{Prefix}{Uri.EscapeDataString(stateName)}/{grainId}/state");

    private readonly record struct StateKeys(Bytes State)
    {
        public Bytes Reference => (byte[])[.. State.Span[..^"state".Length], .. "pieces"u8];

        /// <summary>Conditions on other keys, which a write needs in addition to its ETag.</summary>
        public Condition[] Guards { get; init; } = [];
    }
}
