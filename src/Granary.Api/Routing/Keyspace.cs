using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Api.Routing;

/// <summary>Routes validated KV requests to the grains that serve them, and completes the response headers.</summary>
/// <remarks>A request whose response may be large has a reservation. It covers this member's memory, so no remote leader gets it.</remarks>
internal sealed class Keyspace(GrainRouter router, ReadBarrier barrier, LeaderWrites writes, LocalMember member)
{
    public async Task<RangeResponse> Range(
        RangeRequest request, Caller caller, RequestDeadline deadline, ResponseReservation? reservation = null)
    {
        if (!request.Serializable)
        {
            await barrier.Pass(deadline);
        }

        var response = request.RangeEnd.IsEmpty
            ? router.ReadKey(request, caller, deadline.Token)
            : await Scan(request.Key, reader => reader.Range(request, caller, reservation, deadline.Token), reservation, deadline);
        member.Complete(response.Header);
        return response;
    }

    /// <summary>The keys that are attached to a lease in the local replica.</summary>
    public ValueTask<IReadOnlyList<ByteString>> AttachedKeys(
        long lease, Caller caller, RequestDeadline deadline, ResponseReservation reservation) =>
        Scan(KeyRange.All.Start, reader => reader.AttachedKeys(lease, caller, reservation, deadline.Token), reservation, deadline);

    public Task<PutResponse> Put(PutRequest request, Caller caller, RequestDeadline deadline)
    {
        var write = new LeaderWrite<PutResponse>(
            (leader, caller) => router.Writer(leader, request.Key).Put(request, caller, deadline.Token),
            applied => applied.Replay().Put(request));
        return writes.Write(write, static response => response.Header, caller, deadline);
    }

    public Task<DeleteRangeResponse> DeleteRange(
        DeleteRangeRequest request, Caller caller, RequestDeadline deadline, ResponseReservation? reservation = null)
    {
        var write = new LeaderWrite<DeleteRangeResponse>(
            (leader, caller) => router.SoleWriter(leader, request) is { } range
                ? range.DeleteRange(request, caller, leader.IsLocal ? reservation : null, deadline.Token)
                : router.Keyspace(leader).DeleteRange(request, caller, leader.IsLocal ? reservation : null, deadline.Token),
            applied => applied.Replay().DeleteRange(request, deadline.Token),
            IsLong: !request.RangeEnd.IsEmpty,
            reservation);
        return writes.Write(write, static response => response.Header, caller, deadline);
    }

    public Task<TxnResponse> Txn(TxnRequest request, Caller caller, RequestDeadline deadline, ResponseReservation? reservation = null)
    {
        if (TxnShape.IsReadOnly(request))
        {
            return ReadOnlyTxn(request, caller, deadline, reservation);
        }

        var write = new LeaderWrite<TxnResponse>(
            (leader, caller) => router.SoleWriter(leader, request) is { } range
                ? range.Txn(request, caller, leader.IsLocal ? reservation : null, deadline.Token)
                : router.Keyspace(leader).Txn(request, caller, leader.IsLocal ? reservation : null, deadline.Token),
            applied => applied.Replay().Txn(request, deadline.Token),
            IsLong: TxnShape.DeletesRange(request),
            reservation);
        return writes.Write(write, static response => response.Header, caller, deadline);
    }

    private async Task<TxnResponse> ReadOnlyTxn(
        TxnRequest request, Caller caller, RequestDeadline deadline, ResponseReservation? reservation)
    {
        if (!TxnShape.IsSerializable(request))
        {
            await barrier.Pass(deadline);
        }

        var first = TxnShape.FirstKey(request);
        var response = router.TryReadSmallTxn(request, caller)
            ?? await Scan(first, reader => reader.Txn(request, caller, reservation, deadline.Token), reservation, deadline);
        member.Complete(response.Header);
        return response;
    }

    // A scan takes as long as its keys need.
    private async ValueTask<T> Scan<T>(
        ByteString first, Func<IKeyRangeReaderGrain, ValueTask<T>> read, ResponseReservation? reservation, RequestDeadline deadline)
    {
        while (true)
        {
            try
            {
                using var paused = deadline.Pause();
                return await router.Read(first, read);
            }
            catch (RetryException)
            {
                await deadline.WaitForMemory(reservation!);
            }
        }
    }
}
