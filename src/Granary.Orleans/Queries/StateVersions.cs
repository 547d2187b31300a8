using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Queries;

/// <summary>Reads many states as of one revision, and holds only a few megabytes of them at a time.</summary>
internal sealed class StateVersions(IGranaryClient client, StoredStates states)
{
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);

    /// <summary>Returns each key's state in their order, with the content of its chunks; null if it did not exist.</summary>
    /// <exception cref="CompactedException">A state has changed since, and that revision is gone.</exception>
    public async IAsyncEnumerable<KeyValue?> Read(List<Bytes> keys, long revision, [EnumeratorCancellation] CancellationToken token)
    {
        var window = new ReadWindow();
        for (var at = 0; at < keys.Count;)
        {
            var part = await Task.WhenAll(keys.GetRange(at, Math.Min(window.Count, keys.Count - at)).Select(ReadInline));
            foreach (var stored in part)
            {
                yield return stored is { Value.IsEmpty: true } && states.Parse(stored.Key) is { } address
                    ? await address.Storage.ReadAt(stored.Key, revision, token)
                    : stored;
            }

            window.Adapt(part.Max(static stored => stored?.Value.Length ?? 0));
            at += part.Length;
        }

        // The current state comes with a batch of other reads.
        async Task<KeyValue?> ReadInline(Bytes key) => await _batcher.Get(key, token) is { } stored && stored.ModRevision <= revision
            ? stored
            : (await client.RangeAsync(key, new RangeOptions { Revision = revision }, token)).KeyValues.SingleOrDefault();
    }
}
