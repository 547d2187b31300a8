using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>The KV service: validates requests and passes them to the keyspace with the call's deadline.</summary>
internal sealed class KvService(
    Callers callers, Keyspace keyspace, Compactions compactions, GrainRouter router, ReadBarrier barrier, LocalMember member,
    RequestSize size, ResponseBudget budget, LargeResponses large, RequestDeadlines deadlines, ApiOptions options)
{
    public Task<RangeResponse> Range(RangeRequest request, CallContext call) => Range(request, call, call.Deadline);

    public async Task RangeStream(RangeRequest request, IResponseStream<RangeStreamResponse> responses, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.CheckStream(request));
        if (request is { SortTarget: not RangeRequest.Types.SortTarget.Key, CountOnly: false })
        {
            var sorted = await deadlines.Run(deadline => Range(request, call, deadline), call.CancellationToken);
            using var sending = large.Begin(call);
            await new SortedRangeStream(sending.Stall, options).Send(sorted, responses, call.CancellationToken);
            return;
        }

        if (!request.Serializable)
        {
            await deadlines.Run(barrier.Pass, call.CancellationToken);
        }

        await new RangeStreaming(router, member, options).Run(request, callers.Of(call), responses, call.CancellationToken);
    }

    public async Task<PutResponse> Put(PutRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        var caller = callers.Of(call);
        size.Check(request);
        return await keyspace.Put(request, caller, call.Deadline);
    }

    public async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        var caller = callers.Of(call);
        size.Check(request);
        var reservation = request.PrevKv && !request.RangeEnd.IsEmpty ? call.Reserve(budget) : null;
        return await keyspace.DeleteRange(request, caller, call.Deadline, reservation);
    }

    public async Task<TxnResponse> Txn(TxnRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request, options.MaxTxnOps));
        var caller = callers.Of(call);
        CheckSize(request);
        return await keyspace.Txn(request, caller, call.Deadline, TxnShape.Reads(request) ? call.Reserve(budget) : null);
    }

    public async Task<CompactionResponse> Compact(CompactionRequest request, CallContext call) =>
        await compactions.Compact(request, callers.Of(call), call.Deadline);

    /// <summary>A txn of the lock and election services. It is validated like a client's, because its keys, values and names come from clients.</summary>
    /// <exception cref="EtcdException">The request was rejected.</exception>
    public Task<TxnResponse> Txn(TxnRequest request, Caller caller, RequestDeadline deadline)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request, options.MaxTxnOps));
        CheckSize(request);
        return keyspace.Txn(request, caller, deadline);
    }

    /// <inheritdoc cref="Txn(TxnRequest, Caller, RequestDeadline)"/>
    public Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, Caller caller, RequestDeadline deadline)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        size.Check(request);
        return keyspace.DeleteRange(request, caller, deadline);
    }

    private async Task<RangeResponse> Range(RangeRequest request, CallContext call, RequestDeadline deadline)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        var reservation = request.RangeEnd.IsEmpty || request.CountOnly ? null : call.Reserve(budget, RangeEvaluation.IsAsRead(request));
        return await keyspace.Range(request, callers.Of(call), deadline, reservation);
    }

    // A read-only txn is not logged, so only the message size limit applies to it.
    private void CheckSize(TxnRequest request)
    {
        if (!TxnShape.IsReadOnly(request))
        {
            size.Check(request);
        }
    }
}
