using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Protos.Admin;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Coordinates operations that affect several or all ranges. There is one per term, and its key is the term. It throws as
/// <see cref="IRangeWriter"/> does.
/// </summary>
[Alias("Granary.IKeyspaceGrain")]
public interface IKeyspaceGrain : IGrainWithStringKey
{
    /// <summary>Executes a put that its range could not: the range was split or merged, or a quota's usage is pending.</summary>
    [Alias("Put")]
    ValueTask<PutResponse> Put(PutRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Executes a grant whose range was split or merged.</summary>
    [Alias("Grant")]
    ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <inheritdoc cref="IRangeWriter.DeleteRange"/>
    [Alias("DeleteRange")]
    ValueTask<DeleteRangeResponse> DeleteRange(
        DeleteRangeRequest request, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);

    /// <inheritdoc cref="IRangeWriter.Txn"/>
    [Alias("Txn")]
    ValueTask<TxnResponse> Txn(
        TxnRequest request, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);

    /// <summary>Revokes a lease and deletes its keys at one revision, whichever ranges they are in.</summary>
    [Alias("Revoke")]
    ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Compacts the history. A physical compaction has no bound on its duration, so only the caller's deadline applies.</summary>
    [Alias("Compact"), ResponseTimeout("24.00:00:00")]
    ValueTask<CompactionResponse> Compact(CompactionRequest request, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Raises or disarms an alarm.</summary>
    /// <returns>A log index. A replica that has applied it contains the change.</returns>
    [Alias("SetAlarm")]
    ValueTask<long> SetAlarm(AlarmMember alarm, bool isUp, [Immutable] Caller caller);

    /// <summary>Splits a range or merges two. The parameters are those of <see cref="Mvcc.Keys.RangeChange"/>.</summary>
    /// <returns>As <see cref="SetAlarm"/>.</returns>
    [Alias("ChangeRanges")]
    ValueTask<long> ChangeRanges(ByteString key, bool isSplit, bool isAutomatic, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Sets a limit, or removes it if it has no maximum.</summary>
    /// <returns>As <see cref="SetAlarm"/>.</returns>
    [Alias("ChangeLimit")]
    ValueTask<long> ChangeLimit(Limit limit, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Raises the revision and compacts all history, unless it is that high already. It requires cluster version 5.</summary>
    /// <returns>As <see cref="SetAlarm"/>.</returns>
    [Alias("BumpRevision")]
    ValueTask<long> BumpRevision(long revision, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Changes users, roles or whether authentication is enabled.</summary>
    /// <param name="request">The requested change.</param>
    /// <param name="hash">The hash of the request's password, if it has one.</param>
    /// <param name="caller">The caller that makes the request.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <returns>As <see cref="SetAlarm"/>.</returns>
    [Alias("ChangeAuth")]
    ValueTask<long> ChangeAuth([Immutable] AuthRequest request, ByteString hash, [Immutable] Caller caller, CancellationToken cancellationToken);

    /// <summary>Ensures that the write with the caller's origin is not appended from now on. It requires cluster version 3.</summary>
    /// <returns>A log index. The write is at or before it, or never takes effect.</returns>
    [Alias("Fence")]
    ValueTask<long> Fence([Immutable] Caller caller);
}
