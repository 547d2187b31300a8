namespace Granary.Mvcc.Evaluation;

/// <summary>The grant or revocation of a lease.</summary>
/// <param name="Id">The lease.</param>
/// <param name="TtlSeconds">The granted TTL; 0 if the lease was revoked.</param>
public readonly record struct LeaseChange(long Id, long TtlSeconds);
