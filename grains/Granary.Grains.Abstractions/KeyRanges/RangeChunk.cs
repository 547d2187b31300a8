using Granary.Protos;

namespace Granary.Grains.KeyRanges;

/// <summary>One chunk of a range that is read incrementally.</summary>
/// <param name="Part">The key-values in key order, without header and count.</param>
/// <param name="Revision">The revision that was read. Requests for the following chunks must specify it.</param>
/// <param name="StoreRevision">The store's revision at the read.</param>
/// <param name="IsLast">Whether no key-value follows.</param>
[GenerateSerializer, Immutable, Alias("Granary.RangeChunk")]
public sealed record RangeChunk(
    [property: Id(0)] RangeResponse Part,
    [property: Id(1)] long Revision,
    [property: Id(2)] long StoreRevision,
    [property: Id(3)] bool IsLast);
