using System.Text;
using Granary.Mvcc.Keys;
using Granary.Streams.Reading;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The keys that a write of one grain's state changes. A handler that saves would trigger itself forever if it got them.</summary>
internal sealed class OwnState(string serviceId, GrainId grain)
{
    // The slashes in storage/PROVIDER/STATE.
    private const int FolderSlashes = 2;

    private readonly byte[] _service = Encoding.UTF8.GetBytes(OrleansKeys.Of(serviceId));
    private readonly byte[] _grain = Encoding.UTF8.GetBytes($"/{grain}/");

    /// <summary>Returns null if a prefix has none of these keys.</summary>
    public static OwnState? Under(ReadOnlySpan<byte> prefix, string serviceId, GrainId grain)
    {
        var own = new OwnState(serviceId, grain);
        return prefix.StartsWith(own._service) || own._service.AsSpan().StartsWith(prefix) ? own : null;
    }

    /// <summary>Whether a key is that of the state, of the list of its chunks, or of its entry in an index.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        var folder = key[..(key.LastIndexOf((byte)'/') + 1)];
        if (!folder.StartsWith(_service) || !folder[_service.Length..].EndsWith(_grain))
        {
            return false;
        }

        var before = folder[_service.Length..^_grain.Length];
        return before.StartsWith("indexes/"u8) || (before.StartsWith("storage/"u8) && before.Count((byte)'/') == FolderSlashes);
    }

    /// <summary>Returns an item without the events of these keys. Its commit may then have none.</summary>
    public StreamItem Omit(StreamItem item) => item.Commit is { } commit
        ? item with { Commit = commit with { Events = [.. commit.Events.Where(change => !Contains(change.Kv.Key.Span))] } }
        : item;
}
