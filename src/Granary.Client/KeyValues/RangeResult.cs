using Granary.Protos;

namespace Granary.Client;

/// <summary>The result of reading a range.</summary>
/// <param name="Revision">The revision of the store at the time of the read.</param>
/// <param name="KeyValues">The key-values.</param>
/// <param name="HasMore">Whether the limit left out further key-values.</param>
/// <param name="Count">The number of keys in the range, regardless of the limit.</param>
public sealed record RangeResult(long Revision, IReadOnlyList<KeyValue> KeyValues, bool HasMore, long Count)
{
    /// <summary>The ID of the store that has responded. A store that was restored from a snapshot or a backup has another.</summary>
    public ulong ClusterId { get; private init; }

    internal static RangeResult Of(RangeResponse response) => new(
        response.Header?.Revision ?? 0,
        [.. response.Kvs.Select(KeyValue.Of)],
        response.More,
        response.Count)
    {
        ClusterId = response.Header?.ClusterId ?? 0,
    };
}
