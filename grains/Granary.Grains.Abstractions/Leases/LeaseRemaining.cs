namespace Granary.Grains.Leases;

/// <summary>A lease and its remaining time, which is zero or negative if it has expired but is not revoked yet.</summary>
[GenerateSerializer, Immutable, Alias("Granary.LeaseRemaining")]
public readonly record struct LeaseRemaining([property: Id(0)] long Id, [property: Id(1)] TimeSpan Remaining);
