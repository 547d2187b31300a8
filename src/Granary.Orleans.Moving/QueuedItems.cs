using Granary.Client;
using Granary.Orleans.Moving.Phases;

namespace Granary.Orleans.Moving;

/// <summary>Finds the stream items that a move out of a Granary would leave behind.</summary>
internal static class QueuedItems
{
    private const string Entry = "queues";

    private static readonly RangeOptions Page = new() { Limit = 1000, KeysOnly = true };

    /// <summary>Returns null if there are none, or if the application has given them up.</summary>
    public static async Task<string?> Obstacle(
        IGranaryClient client, MoveKeys keys, GranaryMoveOptions options, string store, CancellationToken cancellationToken)
    {
        if (options.Abandoned.Contains(Entry))
        {
            return null;
        }

        var item = await First(client, OrleansKeys.Queues(keys.ServiceId), IsItemOrDeadLetter, cancellationToken)
            ?? await First(client, OrleansKeys.DueItems(keys.ServiceId), static _ => true, cancellationToken);
        return item is null ? null
            : $"Stream items or dead letters would stay behind in {store}, such as {item}. Start the application as it was, let its " +
            $"streams drain, and redeliver or delete the dead letters. To give them up, {GranaryMoveOptions.RemedyOf(Entry)}.";
    }

    private static bool IsItemOrDeadLetter(string key) =>
        key.Split('/') is [_, var queue, _] && (queue == "dead" || queue.All(char.IsAsciiDigit));

    private static async Task<string?> First(IGranaryClient client, string prefix, Predicate<string> fits, CancellationToken token)
    {
        var rest = KeyRange.Prefix(prefix);
        while (await client.RangeAsync(rest, Page, token) is { KeyValues: [.., var last] page })
        {
            if (page.Select(static one => one.Key.ToString()).FirstOrDefault(key => fits(key[prefix.Length..])) is { } found)
            {
                return found;
            }

            rest = KeyRange.Between(last.Key.Successor(), rest.End);
        }

        return null;
    }
}
