using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Queries;

/// <summary>What the queries of all indexes use.</summary>
internal sealed record IndexSources(
    IGranaryClient Client, IndexKeys Keys, IndexReader Reader, StoredStates States, StateContents Contents, StateVersions Versions,
    CoveredStates Covered);

/// <summary>Reads the entries of an index. Without the results' states, it reads only those of suspect entries.</summary>
/// <remarks>Its ranges start below the folder of the index's definition.</remarks>
internal sealed class IndexedStates<TState>(IndexSources sources, StateIndex index, IndexRange query) : IStateSource<TState>
{
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };

    public IStateSelection Selection => new IndexSelection(sources, index, query);

    public async IAsyncEnumerable<SourceItem<TState>> Read(
        KeyRange range, SourceRead read, [EnumeratorCancellation] CancellationToken token)
    {
        var page = await ReadEntries(range, read.Options, token);
        var candidates = CandidatesOf(page, read.IsDescending).Select(entry =>
        {
            var (value, key) = sources.Keys.Parse(index, entry);
            var isSuspect = index.IsObsolete(value) || (page.Suspects.Length > 0 && page.Suspects.Contains(entry));
            return (Entry: entry, Value: value, Key: key, IsSuspect: isSuspect, NeedsState: read.WithStates || isSuspect);
        }).ToList();
        List<Bytes> wanted = [.. candidates.Where(static one => one.NeedsState).Select(static one => one.Key)];
        await using var stored = sources.Versions.Read(wanted, page.Entries.Revision, token).GetAsyncEnumerator(token);
        foreach (var (i, candidate) in candidates.Index())
        {
            var address = sources.States.Parse(candidate.Key);
            var hasState = candidate.NeedsState && await stored.MoveNextAsync();
            var state = hasState && address is not null ? StateWith(candidate.Value, address, stored.Current) : null;
            var isMatch = address is not null && (state is not null || !candidate.NeedsState);
            if (!isMatch && !candidate.IsSuspect)
            {
                throw await sources.Reader.Distrust(index, page, candidate.Key, token);
            }

            var result = isMatch && read.WithStates ? (TState)state! : default;
            var found = isMatch ? new FoundState<TState>(address!.Grain, address.StateName, result) : null;
            var hasMore = page.Entries.HasMore || i < candidates.Count - 1;
            yield return new SourceItem<TState>(candidate.Entry.Memory[page.Folder.Prefix.Length..], found, hasMore, candidate.Key);
        }
    }

    public async Task<long?> Count(KeyRange range, CancellationToken cancellationToken)
    {
        var read = await ReadEntries(range, CountOnly, cancellationToken);
        var (count, revision) = (read.Entries.Count, read.Entries.Revision);
        var suspects = Array.ConvertAll(read.Suspects, entry => sources.Keys.Parse(index, entry));
        var stored = sources.Versions.Read([.. suspects.Select(static one => one.State)], revision, cancellationToken);
        await foreach (var (version, (value, key)) in stored.Zip(suspects.ToAsyncEnumerable()))
        {
            count += StateWith(value, sources.States.Parse(key)!, version) is null ? 0 : 1;
        }

        foreach (var part in read.Suspects.Chunk(64))
        {
            var counts = part.Select(entry => Op.Range(entry, CountOnly with { Revision = revision }));
            var counted = await sources.Client.Txn().Then([.. counts]).CommitAsync(cancellationToken);
            count -= counted.Results.Sum(static one => one.Range!.Count);
        }

        return count;
    }

    // The stored entries, and the suspects up to the last of them.
    private static IEnumerable<Bytes> CandidatesOf(IndexRead page, bool isDescending)
    {
        var entries = page.Entries.KeyValues.Select(static entry => entry.Key);
        if (page.Suspects is [])
        {
            return entries;
        }

        var last = page.Entries.HasMore ? page.Entries.KeyValues[^1].Key : default(Bytes?);
        var all = entries.Union(page.Suspects.Where(entry => last is not { } end || (isDescending ? entry >= end : entry <= end)));
        return isDescending ? all.OrderDescending() : all.Order();
    }

    private async Task<IndexRead> ReadEntries(KeyRange range, RangeOptions options, CancellationToken cancellationToken)
    {
        var read = await sources.Reader.Read(index, range, options, cancellationToken);
        query.RequireKinds(index, index.Kinds is "" ? read.Record.Kinds : index.Kinds);
        return read;
    }

    private object? StateWith(string value, StateAddress address, KeyValue? stored)
    {
        var content = sources.Contents.Deserialize(index, address, stored);
        try
        {
            return index.ValuesOf(content).ContainsKey(value) ? DeclaredState.Unwrap(content) : null;
        }
        catch (ArgumentException exception)
        {
            throw new IndexNotReadyException($"The {index} is incomplete. {IndexPass.Remedy(address.Grain, exception.Message)}");
        }
    }
}
