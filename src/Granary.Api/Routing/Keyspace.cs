using Google.Protobuf;
using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Api.Routing;

/// <summary>Routes validated KV requests to the grains that serve them, and completes the response headers.</summary>
internal sealed class Keyspace(GrainRouter router, ReadBarrier barrier, LeaderWrites writes, LocalMember member)
{
    /// <summary>A range request whose response is known to be small.</summary>
    public Task<RangeResponse> Range(RangeRequest request, Caller caller, CancellationToken cancellationToken) =>
        Range(request, caller, reservation: null, cancellationToken);

    /// <param name="request">The validated request.</param>
    /// <param name="caller">The caller's identity.</param>
    /// <param name="reservation">The reservation for a response that may be large.</param>
    /// <param name="cancellationToken">The call's cancellation token.</param>
    public async Task<RangeResponse> Range(RangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        if (!request.Serializable)
        {
            await barrier.Pass(cancellationToken);
        }

        var response = request.RangeEnd.IsEmpty
            ? router.ReadKey(request, caller, cancellationToken)
            : await router.Read(request.Key, reservation, reader => reader.Range(request, caller, reservation, cancellationToken), cancellationToken);
        member.Complete(response.Header);
        return response;
    }

    /// <summary>The keys that are attached to a lease.</summary>
    public async Task<IReadOnlyList<ByteString>> AttachedKeys(long lease, Caller caller, ResponseReservation reservation, CancellationToken cancellationToken)
    {
        await barrier.Pass(cancellationToken);
        return await router.Read(KeyRange.All.Start, reservation, reader => reader.AttachedKeys(lease, caller, reservation, cancellationToken), cancellationToken);
    }

    public Task<PutResponse> Put(PutRequest request, Caller caller, CancellationToken cancellationToken) =>
        writes.Write(new PutWrite(router, request, cancellationToken), caller, cancellationToken);

    /// <summary>A deletion whose response is known to be small.</summary>
    public Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, Caller caller, CancellationToken cancellationToken) =>
        DeleteRange(request, caller, reservation: null, cancellationToken);

    /// <inheritdoc cref="Range(RangeRequest, Caller, ResponseReservation?, CancellationToken)"/>
    public Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        writes.Write(new DeleteRangeWrite(router, request, reservation, cancellationToken), caller, cancellationToken);

    /// <summary>A txn whose response is known to be small.</summary>
    public Task<TxnResponse> Txn(TxnRequest request, Caller caller, CancellationToken cancellationToken) =>
        Txn(request, caller, reservation: null, cancellationToken);

    /// <inheritdoc cref="Range(RangeRequest, Caller, ResponseReservation?, CancellationToken)"/>
    public async Task<TxnResponse> Txn(TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        if (!TxnShape.IsReadOnly(request))
        {
            return await writes.Write(new TxnWrite(router, request, reservation, cancellationToken), caller, cancellationToken);
        }

        if (!TxnShape.IsSerializable(request))
        {
            await barrier.Pass(cancellationToken);
        }

        var response = await router.Read(
            TxnShape.FirstKey(request),
            reservation,
            reader => reader.Txn(request, caller, reservation, cancellationToken),
            cancellationToken);
        member.Complete(response.Header);
        return response;
    }
}
