using Granary.Client.Connections;

namespace Granary.Client;

/// <summary>Changes a value without losing a concurrent change.</summary>
public static class GranaryUpdates
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(200));

    /// <summary>Replaces a value with one that is computed from it, and starts again if another client has changed it meanwhile.</summary>
    /// <param name="client">The client.</param>
    /// <param name="key">The key. It keeps its lease.</param>
    /// <param name="change">
    /// Computes the new value from the current key-value, or from null. It may be called several times, but at most one result is stored.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the update.</param>
    /// <returns>The stored key-value.</returns>
    /// <exception cref="GranaryException">
    /// The update has failed. With <see cref="GranaryException.MayHaveHappened"/>, calling it again could apply the change twice.
    /// </exception>
    public static async Task<KeyValue> UpdateAsync(
        this IGranaryClient client, Bytes key, Func<KeyValue?, Bytes> change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(change);
        for (var delay = Delays.First; ; delay = Delays.Next(delay))
        {
            var current = await client.GetAsync(key, cancellationToken).ConfigureAwait(false);
            var put = Op.Put(key, change(current), new PutOptions { LeaseId = current?.LeaseId ?? 0 });
            var txn = client.Txn().If(When.ModRevision(key) == (current?.ModRevision ?? 0)).Then(put, Op.Range(key));

            // After an unknown outcome, not even an equal value would show which client has written it, so the error goes to the caller.
            var result = await txn.CommitAsync(cancellationToken).ConfigureAwait(false);
            if (result.HasSucceeded)
            {
                return result.Results[1].Range!.KeyValues[0];
            }

            await Task.Delay(delay * Random.Shared.NextDouble(), cancellationToken).ConfigureAwait(false);
        }
    }
}
