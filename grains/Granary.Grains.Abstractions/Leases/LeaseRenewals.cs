namespace Granary.Grains.Leases;

/// <summary>The result of renewing several leases.</summary>
/// <param name="Revision">The store's revision before the renewal. Any revocation of a renewed lease comes later.</param>
/// <param name="TtlSeconds">For each lease in order, its full TTL, or 0 if there is no such lease.</param>
[GenerateSerializer, Immutable, Alias("Granary.LeaseRenewals")]
public sealed record LeaseRenewals([property: Id(0)] long Revision, [property: Id(1)] long[] TtlSeconds);
