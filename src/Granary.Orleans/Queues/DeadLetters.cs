using System.Runtime.CompilerServices;
using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Queues;

namespace Granary.Orleans;

/// <summary>
/// The dead letters of a provider of queue streams, which stay until you redeliver or delete them. It is a keyed service under the
/// provider's name, and also an ordinary one for <see cref="GranaryQueueStreams.ProviderName"/>.
/// </summary>
public sealed class DeadLetters
{
    private readonly QueueServices _services;

    internal DeadLetters(QueueServices services) => _services = services;

    /// <summary>Lists the letters in the order in which their items were published.</summary>
    public async IAsyncEnumerable<DeadLetter> ListAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var prefix = _services.Keys.DeadLetters;
        await foreach (var letter in _services.Client.ReadCurrent(KeyRange.Prefix(prefix), cancellationToken))
        {
            var stored = _services.Serializer.Deserialize<StoredEntry>(letter.Value.Span)!;
            yield return new DeadLetter(letter.Key.ToString()[prefix.Length..], stored, _services.Serializer);
        }
    }

    /// <summary>Lists the deliveries that are being retried, the oldest first. Each appears within a second of its first failure.</summary>
    /// <remarks>The list has at most 20 of each queue.</remarks>
    public async Task<IReadOnlyList<FailingDelivery>> ListFailingAsync(CancellationToken cancellationToken = default)
    {
        var queues = await _services.Client.RangeAsync(KeyRange.Prefix(_services.Keys.Failures), cancellationToken: cancellationToken);
        var failures = queues.KeyValues.SelectMany(static queue => JsonSerializer.Deserialize<StoredFailures>(queue.Value.Span)!.Oldest);
        return [.. failures.OrderBy(static one => one.Since).Select(static one => new FailingDelivery(one))];
    }

    /// <summary>
    /// Moves a letter back to the end of its stream, for its subscription alone and with its <c>RequestContext</c>. Items that the
    /// subscriber had handled before it failed are left out. Returns false if there is no letter with this ID.
    /// </summary>
    /// <remarks>If the delivery keeps failing, or the subscription no longer exists, the items become a letter with a new ID.</remarks>
    /// <exception cref="GranaryException">The stream has a full backlog, or the store has failed. No item is lost.</exception>
    public async Task<bool> RedeliverAsync(string id, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        var key = _services.Keys.DeadLetters + id;
        if (await _services.Client.GetAsync(key, cancellationToken) is not { } found)
        {
            return false;
        }

        var letter = _services.Serializer.Deserialize<StoredEntry>(found.Value.Span)!;
        var value = _services.Serializer.SerializeToArray(letter with { FailedAt = null, Error = null, Subscriber = null });
        var charge = Charge.Of(letter.Stream, value.Length);
        var queue = _services.Layout.QueueOf(letter.Stream);
        if (await _services.Limits.TryAdmitToQueue(queue, letter.Stream, charge, depth: 0) is { } refusal)
        {
            throw refusal;
        }

        // Not through the batcher, because the entry must not share its revision with another one of its stream.
        var moved = await _services.Client.Txn().If(When.Exists(key))
            .Then(Op.Put(_services.Keys.NewEntry(queue, charge), value), Op.Delete(key)).CommitAsync(cancellationToken);
        return moved.HasSucceeded;
    }

    /// <summary>Deletes a letter. Returns false if there is none with this ID.</summary>
    public async Task<bool> DeleteAsync(string id, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        var result = await _services.Client.DeleteAsync(_services.Keys.DeadLetters + id, cancellationToken: cancellationToken);
        return result.Deleted > 0;
    }
}
