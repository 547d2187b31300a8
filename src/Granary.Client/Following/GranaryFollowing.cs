using System.Collections.Immutable;
using System.Runtime.CompilerServices;

namespace Granary.Client;

/// <summary>Maintains an up-to-date copy of a key range in memory.</summary>
public static class GranaryFollowing
{
    /// <summary>
    /// Yields the contents of a range, then the new contents after each update. It resumes automatically after a lost connection, a server
    /// failure or a compaction. After a compaction it skips intermediate states, but every state it yields is consistent.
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
            var state = await Retry.UntilResponse(() => Read(client, range, cancellationToken), cancellationToken).ConfigureAwait(false);
            yield return state;
            var options = new WatchOptions { StartRevision = state.Revision + 1 };
            await using var updates = client.WatchAsync(range, options, cancellationToken).GetAsyncEnumerator(cancellationToken);

            // If the next revision has been compacted, the outer loop reads the whole range again.
            while (await updates.HasNext().ConfigureAwait(false))
            {
                state = state.With(updates.Current);
                yield return state;
            }
        }
    }

    private static async Task<RangeState> Read(IGranaryClient client, KeyRange range, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var newest = await client.RangeAsync(range, new RangeOptions { Limit = 1, KeysOnly = true }, cancellationToken).ConfigureAwait(false);
                var keyValues = ImmutableSortedDictionary.CreateBuilder<Bytes, KeyValue>();
                await foreach (var keyValue in client.EnumerateAsync(range, newest.Revision, cancellationToken: cancellationToken).ConfigureAwait(false))
                {
                    keyValues.Add(keyValue.Key, keyValue);
                }

                return new RangeState(newest.Revision, keyValues.ToImmutable());
            }
            catch (CompactedException)
            {
                // The revision was compacted during the read; retry at a later one.
            }
        }
    }
}
