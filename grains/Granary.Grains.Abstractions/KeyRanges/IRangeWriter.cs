using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Writes to one range of the keyspace, from any silo. Every method throws <see cref="Mvcc.Errors.EtcdException"/>. A call that is canceled before it is
/// evaluated is never written. A write to a range that has been split or merged is passed on to the <see cref="IKeyspaceGrain"/>.
/// </summary>
public interface IRangeWriter
{
    [Alias("Put")]
    ValueTask<PutResponse> Put(PutRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Deletes the keys of a range.</summary>
    /// <param name="request">The request, already validated.</param>
    /// <param name="caller">The caller that makes the request.</param>
    /// <param name="reservation">The reservation for a response that may be large, if the caller is on this silo.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="Mvcc.Errors.RetryException">The budget has no memory for the response. Nothing was written.</exception>
    [Alias("DeleteRange")]
    ValueTask<DeleteRangeResponse> DeleteRange(
        DeleteRangeRequest request, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);

    /// <summary>Executes a txn.</summary>
    /// <inheritdoc cref="DeleteRange"/>
    [Alias("Txn")]
    ValueTask<TxnResponse> Txn(
        TxnRequest request, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);

    /// <summary>Grants a lease. Any range can do so, because the log detects a conflicting grant from another range.</summary>
    [Alias("Grant")]
    ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Revokes a lease and deletes its keys at one revision. If it has keys in other ranges, the call is passed on.</summary>
    [Alias("Revoke")]
    ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);
}
