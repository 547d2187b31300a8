using Granary.Client;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Indexes;

/// <summary>Lists the keys of the states that an index may cover, and skips the folders of other types.</summary>
internal sealed class CoveredStates(IGranaryClient client, StoredStates states, StateContents contents)
{
    private static readonly RangeOptions Page = new() { Limit = 2000, KeysOnly = true, OmitsCount = true };

    /// <summary>Returns one page. The next key is null at the end.</summary>
    public async Task<(List<KeyValue> States, Bytes? Next)> List(StateIndex index, KeyRange range, CancellationToken cancellationToken)
    {
        var page = await client.RangeAsync(range, Page, cancellationToken);
        List<KeyValue> covered = [];
        Bytes next = default;
        foreach (var listed in page.KeyValues)
        {
            next = listed.Key.Successor();
            if (states.Parse(listed.Key) is not { } address)
            {
                continue;
            }

            if (contents.DeclaredTypeOf(address) is { } type && !index.MayCover(type))
            {
                next = KeyRange.Prefix(states.FolderOf(address)).End;
            }
            else
            {
                covered.Add(listed);
            }
        }

        return (covered, page.HasMore ? next : default(Bytes?));
    }
}
