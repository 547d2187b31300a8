using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Queues;

namespace Granary.Orleans;

/// <summary>
/// The dead letters of a provider of queue streams, which stay until you delete them. It is a keyed service under the provider's name, and
/// also an ordinary one for <see cref="GranaryQueueStreams.ProviderName"/>.
/// </summary>
public sealed class DeadLetters
{
    private static readonly RangeOptions Page = new() { Limit = 100 };

    private readonly QueueServices _services;

    internal DeadLetters(QueueServices services) => _services = services;

    /// <summary>Lists the letters in the order in which their items were published.</summary>
    public async IAsyncEnumerable<DeadLetter> ListAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        // Each page is current, so a compaction during a slow enumeration does not end it.
        var prefix = _services.Keys.DeadLetters;
        var rest = KeyRange.Prefix(prefix);
        while (await _services.Client.RangeAsync(rest, Page, cancellationToken) is { KeyValues: [.., var last] letters })
        {
            foreach (var letter in letters)
            {
                var stored = _services.Serializer.Deserialize<StoredEntry>(letter.Value.Span)!;
                yield return new DeadLetter(letter.Key.ToString()[prefix.Length..], stored, _services.Serializer);
            }

            rest = KeyRange.Between($"{last.Key}\0", rest.End);
        }
    }

    /// <summary>Deletes a letter. Returns false if there is none with this ID.</summary>
    public async Task<bool> DeleteAsync(string id, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        var result = await _services.Client.DeleteAsync(_services.Keys.DeadLetters + id, cancellationToken: cancellationToken);
        return result.Deleted > 0;
    }
}
