using System.Runtime.CompilerServices;
using Granary.Client;

namespace Granary.Orleans;

internal static class CurrentPages
{
    private static readonly RangeOptions Page = new() { Limit = 100, OmitsCount = true };

    /// <summary>Reads each page of a range at the current revision, so a compaction during a slow enumeration does not end it.</summary>
    public static async IAsyncEnumerable<KeyValue> ReadCurrent(
        this IGranaryClient client, KeyRange range, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (await client.RangeAsync(range, Page, cancellationToken) is { KeyValues: [.., var last] page })
        {
            foreach (var stored in page)
            {
                yield return stored;
            }

            range = KeyRange.Between(last.Key.Successor(), range.End);
        }
    }
}
