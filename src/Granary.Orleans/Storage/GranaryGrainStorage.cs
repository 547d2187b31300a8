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
    StoreFaultLog faults, IEnumerable<IStateExtension>? extensions = null) : IGrainStorage
{
    // Each further attempt needs a unique value to have been released in between.
    private const int MaxAttempts = 10;

    private readonly IStateExtension[] _extensions = [.. extensions ?? []];
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly StateSizeLimit _sizeLimit = new(options.PieceBytes, faults);

    public string Name => name;

    /// <summary>The prefix of this provider's keys.</summary>
    public string Prefix { get; } = $"{PrefixOf(cluster.Value.ServiceId)}{Uri.EscapeDataString(name)}/";

    private StateChunks Chunks => field ??= new StateChunks(client, Prefix, options.PieceBytes);

    /// <summary>Returns the prefix of all grain state of a service.</summary>
    public static string PrefixOf(string serviceId) => $"orleans/{Uri.EscapeDataString(serviceId)}/storage/";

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
        if (await Read(KeysOf(stateName, grainId).State, cancellationToken) is { } stored)
        {
            grainState.State = Deserialize<T>(stored);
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

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        var keys = KeysOf(stateName, grainId);
        return IsDeferred(new StateChange<T>(this, keys.State, stateName, grainId, grainState, ChangeKind.Write))
            ? Task.CompletedTask
            : Write(keys, grainId, grainState, ChangeKind.Write, cancellationToken);
    }

    /// <summary>Stores a moved state. It also throws <see cref="InconsistentStateException"/> if a guard does not hold.</summary>
    public Task WriteStateAsync<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, Condition[] guards, CancellationToken cancellationToken)
    {
        var keys = KeysOf(stateName, grainId);
        var guarded = keys.With(new StoreWrite(keys.State, ValueBytes: 0) { If = guards });
        return Write(guarded, grainId, grainState, ChangeKind.Move, cancellationToken);
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken) =>
        Clear(stateName, grainId, grainState, part: null, cancellationToken);

    /// <summary>Clears a state in one txn with another write. Returns false if an extension has deferred the clear.</summary>
    public async Task<bool> Clear<T>(
        string stateName, GrainId grainId, IGrainState<T> grainState, StoreWrite? part, CancellationToken cancellationToken)
    {
        var keys = KeysOf(stateName, grainId) with { Further = part };
        var change = new StateChange<T>(this, keys.State, keys.Name, grainId, grainState, ChangeKind.Clear);
        if (IsDeferred(change))
        {
            grainState.State = activators.GetActivator<T>().Create();
            grainState.RecordExists = false;
            return false;
        }

        var further = Begin(change);
        if (grainState.ETag is null && further?.Exists(static one => one.MustHappenOnce) is true)
        {
            // Clearing a missing state leaves no trace that would settle an unknown outcome, so an empty one is written first.
            Reset(grainState);
            await Write(keys, grainId, grainState, ChangeKind.Placeholder, cancellationToken);
            further = Begin(change);
        }

        var etag = grainState.ETag;
        keys = further is null ? keys : await Prepare(keys, further, cancellationToken);
        await Replace(keys, etag, new StoreWrite(keys.State, ValueBytes: 0, Op.Delete(keys.State)), cancellationToken);
        further?.ForEach(static one => one.OnStored(etag: null));
        Reset(grainState);
        return true;
    }

    /// <summary>Returns a state's key-value, with the content of its chunks if it has any.</summary>
    public async Task<KeyValue?> Read(Bytes key, CancellationToken cancellationToken)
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

    public T? Deserialize<T>(KeyValue stored) => StateDeserialization.Read<T>(options, new BinaryData(stored.Value.Memory));

    /// <summary>Returns a new state of a type, as this provider would store it.</summary>
    public BinaryData SerializeNew<T>() => options.GrainStorageSerializer.Serialize(activators.GetActivator<T>().Create());

    public ReadOnlyMemory<byte> Serialize<T>(T state) => options.GrainStorageSerializer.Serialize(state).ToMemory();

    /// <inheritdoc cref="IStateExtension.OnRead"/>
    public async Task ReportRead<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var read = new StateChange<T>(this, KeyOf(stateName, grainId), stateName, grainId, grainState, ChangeKind.Read);
        foreach (var extension in _extensions)
        {
            await extension.OnRead(read);
        }
    }

    public string KeyOf(string stateName, GrainId grainId) => $"{Prefix}{Uri.EscapeDataString(stateName)}/{grainId}/state";

    private static async Task<StateKeys> Prepare(StateKeys keys, List<IFurtherOperations> further, CancellationToken cancellationToken)
    {
        foreach (var one in further)
        {
            keys = keys.With(await one.Prepare(cancellationToken));
        }

        return keys;
    }

    private static Condition IsCurrent(StateKeys keys, string? etag) =>
        etag is null ? When.IsMissing(keys.State) : When.ModRevision(keys.State) == ETags.Revision(etag);

    private void Reset<T>(IGrainState<T> grainState)
    {
        grainState.State = activators.GetActivator<T>().Create();
        grainState.ETag = null;
        grainState.RecordExists = false;
    }

    private bool IsDeferred<T>(StateChange<T> change)
    {
        foreach (var extension in _extensions)
        {
            if (extension.Defers(change))
            {
                return true;
            }
        }

        return false;
    }

    private List<IFurtherOperations>? Begin<T>(StateChange<T> change)
    {
        List<IFurtherOperations>? further = null;
        foreach (var extension in _extensions)
        {
            if (extension.Begin(change) is { } operations)
            {
                further ??= [];
                further.Add(operations);
            }
        }

        return further;
    }

    private async Task Write<T>(StateKeys keys, GrainId grainId, IGrainState<T> state, ChangeKind kind, CancellationToken cancellationToken)
    {
        var etag = state.ETag;
        var further = Begin(new StateChange<T>(this, keys.State, keys.Name, grainId, state, kind));
        var value = Serialize(state.State);
        keys = further is null ? keys : await Prepare(keys, further, cancellationToken);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var writing = value.Length <= options.PieceBytes
                    ? Replace(keys, etag, StoreWrite.Put(keys.State, value), cancellationToken)
                    : WriteInChunks(keys, etag, value, cancellationToken);
                state.ETag = ETags.Of(await faults.Observe(writing));
                state.RecordExists = true;
                further?.ForEach(one => one.OnStored(state.ETag));
                return;
            }
            catch (InconsistentStateException conflict) when (further is not null && conflict.StoredEtag == etag)
            {
                var mayRetry = await Task.WhenAll(further.Select(one => one.ResolveConflict(cancellationToken)));
                if (!mayRetry.Contains(true) || attempt == MaxAttempts)
                {
                    throw;
                }
            }
        }
    }

    private async Task<long> Replace(StateKeys keys, string? etag, StoreWrite write, CancellationToken cancellationToken)
    {
        // Looking up the state again costs less than looking up a missing key. A clear must also find the chunks of an edited state.
        var isOverwrite = etag is not null && write.ValueBytes > 0;
        var hasNoChunks = isOverwrite ? When.Value(keys.State) != default(Bytes) : When.IsMissing(keys.Reference);
        write = write with { If = [IsCurrent(keys, etag), hasNoChunks] };
        var replaced = await _batcher.Write(keys.Further is null ? write : write.With(keys.Further), cancellationToken);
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
            .If([IsCurrent(keys, etag), When.ModRevision(keys.Reference) == (reference?.ModRevision ?? 0), .. keys.Further?.If ?? []])
            .Then(keys.Further?.MarkedThen ?? [])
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

    private StateKeys KeysOf(string stateName, GrainId grainId) => new(KeyOf(stateName, grainId)) { Name = stateName };

    private readonly record struct StateKeys(Bytes State)
    {
        public string Name { get; init; } = "";

        public Bytes Reference => (byte[])[.. State.Span[..^"state".Length], .. "pieces"u8];

        /// <summary>Conditions and operations on other keys, which belong to the txn that replaces the state.</summary>
        public StoreWrite? Further { get; init; }

        public StateKeys With(StoreWrite part) => this with { Further = Further?.With(part) ?? part };
    }
}
