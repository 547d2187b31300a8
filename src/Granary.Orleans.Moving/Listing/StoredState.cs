using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Storage;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>A key in Granary that is named after a state: the state itself, or its tombstone.</summary>
internal sealed record StoredState(KeyValue Stored, string Name, GrainId Grain)
{
    private const string Suffix = "/state";

    /// <summary>A state in chunks has an empty value.</summary>
    public static IAsyncEnumerable<StoredState> List(
        IGranaryClient client, GranaryGrainStorage storage, bool withValues, CancellationToken cancellationToken) =>
        List(client, storage.Prefix, Suffix, withValues, cancellationToken);

    /// <summary>Each page is read at the latest revision, so a compaction does not end a long listing.</summary>
    public static async IAsyncEnumerable<StoredState> List(
        IGranaryClient client, string prefix, string suffix, bool withValues, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var options = new RangeOptions { Limit = withValues ? 100 : 1000, KeysOnly = !withValues, OmitsCount = true };
        var rest = KeyRange.Prefix(prefix);
        while (await client.RangeAsync(rest, options, cancellationToken) is { KeyValues: [.., var last] } page)
        {
            foreach (var stored in page.KeyValues)
            {
                var key = stored.Key.ToString();
                var parts = key.EndsWith(suffix, StringComparison.Ordinal) ? key[prefix.Length..^suffix.Length].Split('/', 2) : [];
                if (parts is [var name, var id])
                {
                    yield return new StoredState(stored, Uri.UnescapeDataString(name), GrainId.Parse(id));
                }
            }

            rest = KeyRange.Between(last.Key.Successor(), rest.End);
        }
    }

    public override string ToString() => Stored.Key.ToString();
}
