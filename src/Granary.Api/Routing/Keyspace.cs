using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Routing;

/// <summary>Routes validated KV requests to the grains that serve them, and completes the response headers.</summary>
internal sealed class Keyspace(GrainRouter router, LeaderCalls leaders, LocalMember member, CompactionWorker compaction)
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
            await leaders.ConfirmLeadership(cancellationToken);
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
        await leaders.ConfirmLeadership(cancellationToken);
        return await router.Read(KeyRange.All.Start, reservation, reader => reader.AttachedKeys(lease, caller, reservation, cancellationToken), cancellationToken);
    }

    public Task<PutResponse> Put(PutRequest request, Caller caller, CancellationToken cancellationToken) => leaders.Write(
        caller,
        (leader, caller) => router.Writer(leader, request.Key).Put(request, caller, cancellationToken),
        applied => applied.Replay().Put(request),
        static response => response.Header,
        reservation: null,
        cancellationToken);

    /// <summary>A deletion whose response is known to be small.</summary>
    public Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, Caller caller, CancellationToken cancellationToken) =>
        DeleteRange(request, caller, reservation: null, cancellationToken);

    /// <inheritdoc cref="Range(RangeRequest, Caller, ResponseReservation?, CancellationToken)"/>
    public Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        Write(
            caller,
            (leader, caller, reservation) => router.SoleWriter(leader, request) is { } range
                ? range.DeleteRange(request, caller, reservation, cancellationToken)
                : router.Keyspace(leader).DeleteRange(request, caller, reservation, cancellationToken),
            applied => applied.Replay().DeleteRange(request, cancellationToken),
            static response => response.Header,
            reservation,
            cancellationToken);

    /// <summary>A txn whose response is known to be small.</summary>
    public Task<TxnResponse> Txn(TxnRequest request, Caller caller, CancellationToken cancellationToken) =>
        Txn(request, caller, reservation: null, cancellationToken);

    /// <inheritdoc cref="Range(RangeRequest, Caller, ResponseReservation?, CancellationToken)"/>
    public async Task<TxnResponse> Txn(TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        if (!IsReadOnly(request))
        {
            return await Write(request, caller, reservation, cancellationToken);
        }

        if (!IsSerializable(request))
        {
            await leaders.ConfirmLeadership(cancellationToken);
        }

        var response = await router.Read(FirstKey(request), reservation, reader => reader.Txn(request, caller, reservation, cancellationToken), cancellationToken);
        member.Complete(response.Header);
        return response;
    }

    public async Task<CompactionResponse> Compact(CompactionRequest request, Caller caller, CancellationToken cancellationToken)
    {
        try
        {
            var (response, leader) = await leaders.Once(
                caller,
                (leader, caller) => router.Keyspace(leader).Compact(request, caller, cancellationToken),
                static applied => new CompactionResponse { Header = applied.NewHeader() },
                reservation: null,
                cancellationToken);
            await WaitLocally(isApplied: leader.IsOwn);
            member.Complete(response.Header);
            return response;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.Compacted && request.Physical)
        {
            await WaitLocally(isApplied: false);
            throw;
        }

        async Task WaitLocally(bool isApplied)
        {
            if (!isApplied)
            {
                // A compaction has no revision of its own to wait for, so use the read barrier.
                await leaders.ConfirmLeadership(cancellationToken);
            }

            // The grain waits only for the leader's store. etcd promises the removal from the store of the member that responds.
            if (request.Physical)
            {
                compaction.Wake();
                await compaction.Finished(cancellationToken);
            }
        }
    }

    /// <summary>Whether every operation of both branches is a plain range; a nested txn makes it a write, even an idle one.</summary>
    public static bool IsReadOnly(TxnRequest request)
    {
        foreach (var op in request.Success)
        {
            if (op.RequestCase != RequestOp.RequestOneofCase.RequestRange)
            {
                return false;
            }
        }

        foreach (var op in request.Failure)
        {
            if (op.RequestCase != RequestOp.RequestOneofCase.RequestRange)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Whether any operation returns key-values, other than the previous version of a put.</summary>
    public static bool Reads(TxnRequest request)
    {
        foreach (var op in request.Success)
        {
            if (Reads(op))
            {
                return true;
            }
        }

        foreach (var op in request.Failure)
        {
            if (Reads(op))
            {
                return true;
            }
        }

        return false;
    }

    private static bool Reads(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => true,
        RequestOp.RequestOneofCase.RequestDeleteRange => op.RequestDeleteRange.PrevKv,
        RequestOp.RequestOneofCase.RequestTxn => Reads(op.RequestTxn),
        _ => false,
    };

    private Task<TxnResponse> Write(TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        Write(
            caller,
            (leader, caller, reservation) => router.SoleWriter(leader, request) is { } range
                ? range.Txn(request, caller, reservation, cancellationToken)
                : router.Keyspace(leader).Txn(request, caller, reservation, cancellationToken),
            applied => applied.Replay().Txn(request, cancellationToken),
            static response => response.Header,
            reservation,
            cancellationToken);

    /// <summary>Performs a write whose response may be large. Nothing is written until memory for the response is available.</summary>
    private async Task<T> Write<T>(
        Caller caller, Func<Leader, Caller, ResponseReservation?, ValueTask<T?>> write, Func<AppliedWrite, T> rebuild,
        Func<T, ResponseHeader> header, ResponseReservation? reservation, CancellationToken cancellationToken)
        where T : class
    {
        while (true)
        {
            // A reservation covers this member's memory, so it is not passed to a remote leader.
            var response = await leaders.Write<T?>(
                caller, (leader, caller) => write(leader, caller, leader.IsOwn ? reservation : null), rebuild, header!, reservation,
                cancellationToken);
            if (response is not null)
            {
                return response;
            }

            await reservation!.Take(cancellationToken);
        }
    }

    // The txn must be read-only.
    private static bool IsSerializable(TxnRequest request) =>
        request.Success.All(static op => op.RequestRange.Serializable) && request.Failure.All(static op => op.RequestRange.Serializable);

    private static ByteString FirstKey(TxnRequest request) =>
        request.Compare.Count > 0 ? request.Compare[0].Key
        : request.Success.Count > 0 ? request.Success[0].RequestRange.Key
        : request.Failure.Count > 0 ? request.Failure[0].RequestRange.Key
        : KeyRange.All.Start;
}
