using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Grains.Leases;

/// <summary>
/// Owns the TTLs of one slot's leases for one term of leadership. Its key is <see cref="LeaseGrainKey"/>. Every method throws
/// <see cref="Mvcc.Errors.EtcdException"/>.
/// </summary>
[Alias("Granary.ILeaseGrain")]
public interface ILeaseGrain : IGrainWithStringKey
{
    /// <summary>A client could hardly renew a shorter lease in time. This is etcd's minimum at its default election timeout.</summary>
    const long MinTtlSeconds = 2;

    /// <summary>Activates the grain, so that leases expire even if no client ever calls it.</summary>
    [Alias("Start")]
    ValueTask Start();

    /// <summary>
    /// Grants a lease with the request's ID, which is not 0, and its TTL in seconds, raised to the minimum TTL if necessary.
    /// </summary>
    [Alias("Grant")]
    ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Revokes a lease and deletes its keys, all at one revision.</summary>
    [Alias("Revoke")]
    ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Renews leases. An expired lease is never renewed; the response waits until it is revoked.</summary>
    [Alias("KeepAlive")]
    ValueTask<LeaseRenewals> KeepAlive([Immutable] long[] ids, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Returns a lease's remaining TTL in whole seconds, or -1 if there is no such lease, and optionally its keys.</summary>
    [Alias("TimeToLive")]
    ValueTask<LeaseTimeToLiveResponse> TimeToLive(LeaseTimeToLiveRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Returns all leases of the slot with their remaining time.</summary>
    [Alias("Leases")]
    ValueTask<IReadOnlyList<LeaseRemaining>> Leases([Immutable] Caller caller, CancellationToken cancellationToken);
}
