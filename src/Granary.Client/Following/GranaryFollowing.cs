using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Granary.Client.Connections;
using Grpc.Core;

namespace Granary.Client;

/// <summary>Maintains an up-to-date copy of a key range in memory.</summary>
public static class GranaryFollowing
{
    private const int PageSize = 1000;

    /// <summary>
    /// Yields the contents of a range, then the new contents after each update. It resumes automatically after a lost connection, a server
    /// failure or a compaction. After a compaction it skips intermediate states, but every state it yields is consistent.
    /// If the store is restored or replaced, it reads the range again, and the revision can go back.
    /// </summary>
    /// <param name="client">The client.</param>
    /// <param name="range">The key range. All of its key-values are kept in memory.</param>
    /// <param name="cancellationToken">A token that ends the enumeration.</param>
    /// <exception cref="GranaryException">The user may not read the range, or the server rejected the request.</exception>
    /// <example>
    /// <code>
    /// await foreach (var state in client.FollowAsync(KeyRange.Prefix("services/"), cancellationToken))
    /// {
    ///     Console.WriteLine($"{state.Pairs.Count} services at revision {state.Revision}");
    /// }
    /// </code>
    /// </example>
    public static async IAsyncEnumerable<RangeState> FollowAsync(
        this IGranaryClient client, KeyRange range, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        while (true)
        {
            var (state, cluster) = await Read(client, range, cancellationToken).ConfigureAwait(false);
            yield return state;
            var options = WatchOptions.After(state.Revision, cluster);
            await using var updates = client.WatchAsync(range, options, cancellationToken).GetAsyncEnumerator(cancellationToken);

            // After a compaction or a reset of the store, the outer loop reads the whole range again.
            while (await updates.HasNext().ConfigureAwait(false))
            {
                state = state.With(updates.Current);
                yield return state;
            }
        }
    }

    private static async Task<(RangeState, ulong Cluster)> Read(IGranaryClient client, KeyRange range, CancellationToken cancellationToken)
    {
        while (true)
        {
            var first = await ReadPage(range, revision: 0).ConfigureAwait(false);
            var keyValues = first.KeyValues.ToList();
            try
            {
                for (var page = first; page.HasMore; keyValues.AddRange(page.KeyValues))
                {
                    page = await ReadPage(range.After(keyValues[^1].Key), first.Revision).ConfigureAwait(false);
                }
            }
            catch (GranaryException exception) when (exception.StatusCode == StatusCode.OutOfRange)
            {
                // The revision was compacted during the read, or the store was reset.
                continue;
            }

            var sorted = keyValues.ToImmutableSortedDictionary(static keyValue => keyValue.Key, static keyValue => keyValue);
            return (new RangeState(first.Revision, sorted), first.ClusterId);
        }

        // Each page is retried alone, or a large range could never be read at a rate limit.
        Task<RangeResult> ReadPage(KeyRange rest, long revision) => Retry.UntilResponse(
            () => client.RangeAsync(rest, new RangeOptions { Limit = PageSize, Revision = revision }, cancellationToken),
            cancellationToken);
    }
}
