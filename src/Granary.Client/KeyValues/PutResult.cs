using Granary.Protos;

namespace Granary.Client;

/// <summary>The result of a put.</summary>
/// <param name="Revision">The revision of the put.</param>
/// <param name="Previous">The previous key-value, if it was requested and the key existed.</param>
public sealed record PutResult(long Revision, KeyValue? Previous)
{
    internal static PutResult Of(PutResponse response) => new(response.Header?.Revision ?? 0, KeyValue.OfOrNull(response.PrevKv));
}
