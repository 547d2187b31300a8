using Granary.Client;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Queries;

/// <summary>Turns a range of keys into the results of a query.</summary>
internal interface IStateSource<TState>
{
    /// <summary>Reads the first keys of a range, each with its result, or with null if it has none.</summary>
    /// <exception cref="CompactedException">A compaction has overtaken the read, which may be repeated.</exception>
    Task<(RangeResult Keys, FoundState<TState>?[] Found)> Read(KeyRange range, int limit, bool withStates, CancellationToken token);
}

/// <summary>Reads the keys of the states themselves.</summary>
internal sealed class ListedStates<TState>(IGranaryClient client, StoredStates states, string keyPrefix) : IStateSource<TState>
{
    public async Task<(RangeResult, FoundState<TState>?[])> Read(KeyRange range, int limit, bool withStates, CancellationToken token)
    {
        if (!await states.AreAllHere(token))
        {
            throw new IndexNotReadyException($"The list would be incomplete, because {IMoveStatus.Reason}");
        }

        var read = await client.RangeAsync(range, new RangeOptions { Limit = limit, KeysOnly = !withStates }, token);
        return (read, await Task.WhenAll(read.KeyValues.Select(ResultOf)));

        async Task<FoundState<TState>?> ResultOf(KeyValue listed)
        {
            // The prefix "a/s" also matches the end of the key of the grain "a".
            var address = states.Parse(listed.Key);
            if (address is null || !address.Grain.Key.ToString().StartsWith(keyPrefix, StringComparison.Ordinal))
            {
                return null;
            }

            var stored = withStates && listed.Value.IsEmpty ? await address.Storage.ReadAt(listed.Key, read.Revision, token) : listed;
            var state = withStates ? address.Storage.Deserialize<TState>(stored!) : default;
            return new FoundState<TState>(address.Grain, address.StateName, state);
        }
    }
}

/// <summary>Reads the entries of an index. It always needs their states, which show whether the entries are current.</summary>
internal sealed class IndexedStates<TState>(IndexReader reader, IndexEntries entries, StateIndex index, char? kind) : IStateSource<TState>
{
    public async Task<(RangeResult, FoundState<TState>?[])> Read(KeyRange range, int limit, bool withStates, CancellationToken token)
    {
        var read = await reader.Read(index, range, kind, limit, token);
        return (read, await Task.WhenAll(read.KeyValues.Select(ResultOf)));

        async Task<FoundState<TState>?> ResultOf(KeyValue entry) =>
            await entries.Resolve(index, entry.Key, read.Revision, token) is var (address, state)
                ? new FoundState<TState>(address.Grain, address.StateName, withStates ? (TState)state : default)
                : null;
    }
}
