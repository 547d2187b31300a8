using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Queries;

/// <summary>Reads the keys of the states themselves.</summary>
internal sealed class ListedStates<TState>(
    IGranaryClient client, StoredStates states, StateVersions versions, string storage, string keyPrefix)
    : IStateSource<TState>, IStateSelection
{
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };
    private static readonly RangeOptions Page = new() { Limit = 2000, KeysOnly = true, OmitsCount = true };

    /// <summary>Whether the keys are integers, which a grain's ID has in hexadecimal.</summary>
    public bool HasIntegerKeys { get; init; }

    public IStateSelection Selection => this;

    public string Identity => "list";

    public async IAsyncEnumerable<Bytes> Candidates(KeyRange range, Bytes after, [EnumeratorCancellation] CancellationToken token)
    {
        if (HasIntegerKeys && keyPrefix is not "")
        {
            throw new ArgumentException(
                $"Nothing was changed, because the prefix '{keyPrefix}' would select integer keys by their hexadecimal digits. " +
                "Select one grain with GrainStates.Of, or several with an index.");
        }

        await RequireAllStates(token);
        var start = after < range.Key ? range.Key : after.Successor();
        for (var hasMore = true; hasMore && start < range.End;)
        {
            var page = await client.RangeAsync(KeyRange.Between(start, range.End), Page, token);
            foreach (var listed in page.KeyValues.Where(listed => AddressOf(listed.Key) is not null))
            {
                yield return listed.Key;
            }

            hasMore = page.HasMore;
            start = hasMore ? page.KeyValues[^1].Key.Successor() : start;
        }
    }

    public bool Matches(KeyRange range, Bytes key, object? stored) => true;

    public async IAsyncEnumerable<SourceItem<TState>> Read(
        KeyRange range, SourceRead read, [EnumeratorCancellation] CancellationToken token)
    {
        await RequireAllStates(token);
        var page = await client.RangeAsync(range, read.Options, token);
        var listed = page.KeyValues.Select(listed => (listed.Key, Address: AddressOf(listed.Key))).ToList();
        List<Bytes> wanted = read.WithStates ? [.. listed.Where(static one => one.Address is not null).Select(static one => one.Key)] : [];
        await using var stored = versions.Read(wanted, page.Revision, token).GetAsyncEnumerator(token);
        foreach (var (i, (key, address)) in listed.Index())
        {
            var hasState = read.WithStates && address is not null && await stored.MoveNextAsync();
            var state = hasState ? address!.Describing(() => address.Storage.Deserialize<TState>(stored.Current!.Value)) : default;
            var found = address is null ? null : new FoundState<TState>(address.Grain, address.StateName, state);
            yield return new SourceItem<TState>(key, found, page.HasMore || i < listed.Count - 1, key);
        }
    }

    // A state in chunks has a second key in the range, so the store's count is right only for a storage without any.
    public async Task<long?> Count(KeyRange range, CancellationToken cancellationToken)
    {
        await RequireAllStates(cancellationToken);
        var prefix = range.Key.ToString();
        var shorter = $"{prefix[..prefix.LastIndexOf('/')]}{StoredStates.Suffix}";
        var read = await client.Txn()
            .Then(Op.Range(range, CountOnly), Op.Range(states.ChunksOf(storage), CountOnly), Op.Range(shorter, CountOnly))
            .CommitAsync(cancellationToken);
        var (keys, chunks, shorterStates) = (read.Results[0].Range!.Count, read.Results[1].Range!.Count, read.Results[2].Range!.Count);
        var isOfOne = range.End == range.Key.Successor();
        return chunks > 0 ? null : keys - (!isOfOne && shorter.StartsWith(prefix, StringComparison.Ordinal) ? shorterStates : 0);
    }

    private async ValueTask RequireAllStates(CancellationToken cancellationToken)
    {
        if (await states.MoveObstacle(cancellationToken) is { } move)
        {
            throw new IndexNotReadyException($"The list would be incomplete, because {move}");
        }
    }

    // The prefix "a/s" also matches the end of the key of the grain "a".
    private StateAddress? AddressOf(Bytes key) =>
        states.Parse(key) is { } address && address.Grain.Key.ToString().StartsWith(keyPrefix, StringComparison.Ordinal) ? address : null;
}
