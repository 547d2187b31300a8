using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Queries;

/// <summary>Reads the keys of the states themselves.</summary>
internal sealed class ListedStates<TState>(IGranaryClient client, StoredStates states, StateVersions versions, string keyPrefix)
    : IStateSource<TState>
{
    public async IAsyncEnumerable<SourceItem<TState>> Read(
        KeyRange range, SourceRead read, [EnumeratorCancellation] CancellationToken token)
    {
        if (await states.MoveObstacle(token) is { } move)
        {
            throw new IndexNotReadyException($"The list would be incomplete, because {move}");
        }

        var page = await client.RangeAsync(range, read.Options, token);
        var listed = page.KeyValues.Select(listed => (listed.Key, Address: AddressOf(listed.Key))).ToList();
        List<Bytes> wanted = read.WithStates ? [.. listed.Where(static one => one.Address is not null).Select(static one => one.Key)] : [];
        await using var stored = versions.Read(wanted, page.Revision, token).GetAsyncEnumerator(token);
        foreach (var (i, (key, address)) in listed.Index())
        {
            var hasState = read.WithStates && address is not null && await stored.MoveNextAsync();
            var state = hasState ? address!.Describing(() => address.Storage.Deserialize<TState>(stored.Current!)) : default;
            var found = address is null ? null : new FoundState<TState>(address.Grain, address.StateName, state);
            yield return new SourceItem<TState>(key, found, page.HasMore || i < listed.Count - 1);
        }
    }

    // The prefix "a/s" also matches the end of the key of the grain "a".
    private StateAddress? AddressOf(Bytes key) =>
        states.Parse(key) is { } address && address.Grain.Key.ToString().StartsWith(keyPrefix, StringComparison.Ordinal) ? address : null;
}
