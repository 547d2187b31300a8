using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Makes entries agree with their states, and finds the states that have a unique value.</summary>
/// <remarks>Each repair is conditional on the state's mod revision, so any number of silos can make it, at any time.</remarks>
internal sealed partial class IndexEntries(
    IGranaryClient client, IndexKeys keys, StoredStates states, StateContents contents, IndexDefinitions definitions,
    ILogger<IndexEntries> logger)
{
    private const int MaxListed = 100;

    private static readonly RangeOptions Count = new() { CountOnly = true };
    private static readonly RangeOptions First = new() { Limit = MaxListed, KeysOnly = true };

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);

    /// <summary>Writes the missing entries of a state, and deletes those of the doubtful values that it does not have.</summary>
    /// <remarks>It leaves the entries of a state that this silo cannot read, because another silo may.</remarks>
    /// <param name="index">The index.</param>
    /// <param name="key">The key of the state.</param>
    /// <param name="doubtful">Encoded values; null if the state probably has no entries, which saves a read.</param>
    /// <param name="cancellationToken">A token that cancels the repair.</param>
    /// <returns>The state, and a revision at which those entries were exact.</returns>
    public async Task<(StateValues State, long Revision)> Repair(
        StateIndex index, Bytes key, IReadOnlyCollection<string>? doubtful, CancellationToken cancellationToken)
    {
        while (true)
        {
            var state = await ReadValues(index, key, cancellationToken);
            long? revision = 0;
            foreach (var values in state.Values.Keys.Union(state.IsUnreadable ? [] : doubtful ?? []).Chunk(StoreWrite.MaxOperations / 2))
            {
                revision = revision is null ? null : await TryRepair(index, key, state, values, doubtful is not null, cancellationToken);
            }

            if (revision is not null)
            {
                return (state, revision.Value);
            }
        }
    }

    /// <summary>Returns the key of another state that has a value, or null. It removes the outdated entries that it meets.</summary>
    /// <param name="index">The index.</param>
    /// <param name="value">The encoded value.</param>
    /// <param name="own">The key of the state that does not count.</param>
    /// <param name="cancellationToken">A token that cancels the search.</param>
    public async Task<Bytes?> FindOtherHolder(StateIndex index, string value, Bytes own, CancellationToken cancellationToken)
    {
        var listed = await client.RangeAsync(KeyRange.Prefix(index.Folder.Entries(value)), First, cancellationToken);
        foreach (var key in listed.KeyValues.Select(entry => keys.Parse(index, entry.Key).State))
        {
            var state = await ReadValues(index, key, cancellationToken);
            var isHeld = state.Values.ContainsKey(value);
            if (key != own && (isHeld || state.IsUnreadable))
            {
                return key;
            }

            await (isHeld ? Task.CompletedTask : TryRepair(index, key, state, [value], mayExist: true, cancellationToken));
        }

        return null;
    }

    /// <summary>Returns what an encoded value stands for, if the state of a key currently has it; otherwise null.</summary>
    public async Task<object?> ValueOf(StateIndex index, string value, Bytes key, CancellationToken cancellationToken) =>
        (await ReadValues(index, key, cancellationToken)).Values.GetValueOrDefault(value);

    /// <summary>Reads a state's current values. The key of a damaged entry may be that of no state.</summary>
    public async Task<StateValues> ReadValues(StateIndex index, Bytes key, CancellationToken cancellationToken)
    {
        var stored = await _batcher.Get(key, cancellationToken);
        return states.Parse(key) is { } address
            ? (await contents.ValuesOf([index], address, stored, revision: 0, cancellationToken))[0]
            : new StateValues(stored?.ModRevision ?? 0, []);
    }

    /// <summary>Returns the first values of a unique index that several states have, and forgets those that are resolved.</summary>
    public async Task<List<string>> Duplicates(StateIndex index, CancellationToken cancellationToken)
    {
        List<string> duplicates = [];
        var prefix = index.Folder.Duplicates;
        for (var hasMore = index.IsUnique; hasMore && duplicates is [];)
        {
            var listed = await client.RangeAsync(KeyRange.Prefix(prefix), First, cancellationToken);
            duplicates.AddRange((await Task.WhenAll(listed.KeyValues.Select(Check))).OfType<string>());
            hasMore = listed.HasMore;
        }

        return duplicates;

        async Task<string?> Check(KeyValue recorded)
        {
            var value = recorded.Key.ToString()[prefix.Length..];
            var listed = await client.RangeAsync(KeyRange.Prefix(index.Folder.Entries(value)), First, cancellationToken);
            List<object> held = [];
            foreach (var entry in listed.KeyValues.TakeWhile(_ => held.Count < 2))
            {
                held.AddRange(await ValueOf(index, value, keys.Parse(index, entry.Key).State, cancellationToken) is { } one ? [one] : []);
            }

            if (held.Count < 2)
            {
                var isUnchanged = When.ModRevision(recorded.Key) == recorded.ModRevision;
                await _batcher.Write(new StoreWrite(recorded.Key, 0, Op.Delete(recorded.Key)) { If = [isUnchanged] }, cancellationToken);
            }

            return held.Count < 2 ? null : IndexValues.Describe(held[0]);
        }
    }

    [LoggerMessage(3, LogLevel.Warning, "{Grain} and {Other} have the same value in the unique {Index}. Change one of them.")]
    private static partial void LogDuplicate(ILogger logger, GrainId grain, GrainId other, StateIndex index);

    // Returns null if the state or the folder has changed. It reads first, because a full store rejects even a put that would not run.
    private async Task<long?> TryRepair(
        StateIndex index, Bytes key, StateValues state, string[] values, bool mayExist, CancellationToken cancellationToken)
    {
        var folder = index.Folder;
        var entries = Array.ConvertAll(values, value => folder.Entry(value, key));
        var unique = Array.FindAll(values, value => index.IsExclusive(value) && state.Values.ContainsKey(value));
        var result = mayExist ? await Run(entries.Select(static entry => Op.Range(entry, Count))) : null;
        var corrections = values.Index()
            .Where(one => state.Values.ContainsKey(one.Item) != Exists(one.Index))
            .Select(one => state.Values.ContainsKey(one.Item) ? Op.Put(entries[one.Index], default) : Op.Delete(entries[one.Index]))
            .ToList();
        result = result is null || (result.HasSucceeded && corrections.Count > 0) ? await Run(corrections) : result;
        if (!result.HasSucceeded)
        {
            if (result.Results[0].Range!.Count > 0)
            {
                await definitions.Move(index, folder, cancellationToken);
            }

            return null;
        }

        foreach (var (value, holders) in unique.Zip(result.Results.TakeLast(unique.Length)))
        {
            await (holders.Range!.Count > 1 ? RecordDuplicate(index, value, key, cancellationToken) : Task.CompletedTask);
        }

        return result.Revision;

        bool Exists(int entry) => result is { HasSucceeded: true } && result.Results[entry].Range!.Count > 0;

        Task<TxnResult> Run(IEnumerable<Operation> operations)
        {
            var claims = Array.ConvertAll(unique, folder.Entries);
            Operation[] all = [.. operations, .. claims.Select(static claim => Op.Range(KeyRange.Prefix(claim), Count))];
            var write = new StoreWrite(key, 3 * entries.Sum(static entry => entry.Length), all)
            {
                If = [When.ModRevision(key) == state.ModRevision, folder.Fence],
                Else = [Op.Range(folder.Departure, Count)],
                Claims = claims,
            };
            return _batcher.Txn(write, cancellationToken);
        }
    }

    private async Task RecordDuplicate(StateIndex index, string value, Bytes key, CancellationToken cancellationToken)
    {
        var listed = await client.RangeAsync(KeyRange.Prefix(index.Folder.Entries(value)), First, cancellationToken);
        foreach (var other in listed.KeyValues.Select(entry => keys.Parse(index, entry.Key).State).Where(other => other != key))
        {
            if (await ValueOf(index, value, other, cancellationToken) is not null)
            {
                var recorded = new PutOptions { ReturnPrevious = true };
                if ((await client.PutAsync(index.Folder.Duplicates + value, default, recorded, cancellationToken)).Previous is null)
                {
                    LogDuplicate(logger, states.Parse(key)!.Grain, states.Parse(other)!.Grain, index);
                }

                return;
            }
        }
    }
}
