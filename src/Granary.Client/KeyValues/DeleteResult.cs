using Granary.Protos;

namespace Granary.Client;

/// <summary>The result of a deletion.</summary>
/// <param name="Revision">
/// The revision of the store after the request. If no key was deleted, the request did not create a revision.
/// </param>
/// <param name="Deleted">The number of keys deleted.</param>
/// <param name="Previous">The deleted key-values, if they were requested.</param>
public sealed record DeleteResult(long Revision, long Deleted, IReadOnlyList<KeyValue> Previous)
{
    internal static DeleteResult Of(DeleteRangeResponse response) =>
        new(response.Header?.Revision ?? 0, response.Deleted, [.. response.PrevKvs.Select(KeyValue.Of)]);
}
