using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Queries;

/// <summary>Reads many states as of one revision, and holds only a few megabytes of them at a time.</summary>
internal sealed class StateVersions(IGranaryClient client, StoredStates states)
{
    private const int MaxLocalKeys = 256;

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);

    /// <summary>Returns each key's state in their order, with the content of its chunks; null if it did not exist.</summary>
    /// <exception cref="CompactedException">A state has changed since, and that revision is gone.</exception>
    public async IAsyncEnumerable<KeyValue?> Read(List<Bytes> keys, long revision, [EnumeratorCancellation] CancellationToken token)
    {
        var window = new ReadWindow();
        for (var at = 0; at < keys.Count;)
        {
            var part = ReadLocally(keys, at, revision);
            if (part is [])
            {
                part = await _batcher.Get(keys.GetRange(at, Math.Min(window.Count, keys.Count - at)), token);
                window.Adapt(part.Max(static stored => stored?.Value.Length ?? 0));
            }

            foreach (var current in part)
            {
                var key = keys[at++];
                var stored = current?.ModRevision <= revision
                    ? current
                    : (await client.RangeAsync(key, new RangeOptions { Revision = revision }, token)).KeyValues.SingleOrDefault();
                yield return stored is { Value.IsEmpty: true } && states.Parse(key) is { } address
                    ? await address.Storage.ReadAt(key, revision, token)
                    : stored;
            }
        }
    }

    private KeyValue?[] ReadLocally(List<Bytes> keys, int first, long revision)
    {
        var found = new KeyValue?[Math.Min(keys.Count - first, MaxLocalKeys)];
        var count = _batcher.TryGet(CollectionsMarshal.AsSpan(keys).Slice(first, found.Length), revision, found);
        return count == found.Length ? found : found[..count];
    }
}
