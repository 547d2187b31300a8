using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Indexes;

namespace Granary.Orleans.Queries;

/// <summary>Finds the states of a range of an index in the order of their own keys, in which a changed value does not move them.</summary>
/// <remarks>It sorts the entries of one revision. If they are too many for that, it lists all states that the index may cover.</remarks>
internal sealed class IndexSelection(IndexSources sources, StateIndex index, IndexRange query) : IStateSelection
{
    private static readonly RangeOptions Page = new() { Limit = 5000, KeysOnly = true, OmitsCount = true };

    /// <summary>Only tests lower it.</summary>
    internal int MaxSorted { get; init; } = 100_000;

    public string Identity => $"index {index.Name} of {index.StateType.Name}";

    public async IAsyncEnumerable<Bytes> Candidates(KeyRange range, Bytes after, [EnumeratorCancellation] CancellationToken token)
    {
        if (await TrySort(range, after, token) is { } few)
        {
            foreach (var key in few)
            {
                yield return key;
            }

            yield break;
        }

        var all = KeyRange.Prefix(sources.Keys.States);
        for (Bytes? next = after < all.Key ? all.Key : after.Successor(); next is { } start;)
        {
            (var listed, next) = await sources.Covered.List(index, KeyRange.Between(start, all.End), token);
            foreach (var state in listed)
            {
                yield return state.Key;
            }
        }
    }

    public bool MayHave(Type stored) => index.MayCover(stored);

    public bool Matches(KeyRange range, Bytes key, object? stored)
    {
        var folder = index.Folder;
        var entries = folder.Below(range);
        return index.ValuesOf(stored).Keys.Select(value => folder.Entry(value, key)).Any(one => entries.Key <= one && one < entries.End);
    }

    private async Task<SortedSet<Bytes>?> TrySort(KeyRange range, Bytes after, CancellationToken cancellationToken)
    {
        while (true)
        {
            var read = await sources.Reader.Read(index, range, Page, cancellationToken);
            query.RequireKinds(index, index.Kinds is "" ? read.Record.Kinds : index.Kinds);
            SortedSet<Bytes> states = [];
            Add(read.Suspects);
            try
            {
                for (var page = read.Entries; states.Count <= MaxSorted;)
                {
                    Add(page.KeyValues.Select(static entry => entry.Key));
                    if (!page.HasMore)
                    {
                        return states.Count <= MaxSorted ? states : null;
                    }

                    var rest = KeyRange.Between(page.KeyValues[^1].Key.Successor(), read.Folder.Below(range).End);
                    page = await sources.Client.RangeAsync(rest, Page with { Revision = read.Entries.Revision }, cancellationToken);
                }

                return null;
            }
            catch (CompactedException)
            {
                // The next attempt has a newer revision.
            }

            void Add(IEnumerable<Bytes> entries) =>
                states.UnionWith(entries.Select(entry => sources.Keys.Parse(index, entry).State).Where(key => key > after));
        }
    }
}
