using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>The KV service: validates requests and passes them to the keyspace with the call's token.</summary>
internal sealed class KvService(
    Callers callers, Keyspace keyspace, Compactions compactions, GrainRouter router, ReadBarrier barrier, LocalMember member,
    RequestSize size, ResponseBudget budget, ApiOptions options)
{
    public async Task<RangeResponse> Range(RangeRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        var reservation = request.RangeEnd.IsEmpty || request.CountOnly ? null : call.Reserve(budget, RangeEvaluation.IsAsRead(request));
        return await keyspace.Range(request, callers.Of(call), reservation, call.CancellationToken);
    }

    public async Task RangeStream(RangeRequest request, IResponseStream<RangeStreamResponse> responses, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.CheckStream(request));
        if (request is { SortTarget: not RangeRequest.Types.SortTarget.Key, CountOnly: false })
        {
            await new SortedRangeStream(budget, options).Send(await Range(request, call), responses, call.CancellationToken);
            return;
        }

        if (!request.Serializable)
        {
            await barrier.Pass(call.CancellationToken);
        }

        await new RangeStreaming(router, member, options).Run(request, callers.Of(call), responses, call.CancellationToken);
    }

    public async Task<PutResponse> Put(PutRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        var caller = callers.Of(call);
        size.Check(request);
        return await keyspace.Put(request, caller, call.CancellationToken);
    }

    public async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        var caller = callers.Of(call);
        size.Check(request);
        return await keyspace.DeleteRange(request, caller, request.PrevKv && !request.RangeEnd.IsEmpty ? call.Reserve(budget) : null, call.CancellationToken);
    }

    public async Task<TxnResponse> Txn(TxnRequest request, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request, options.MaxTxnOps));
        var caller = callers.Of(call);
        CheckSize(request);
        return await keyspace.Txn(request, caller, TxnShape.Reads(request) ? call.Reserve(budget) : null, call.CancellationToken);
    }

    public async Task<CompactionResponse> Compact(CompactionRequest request, CallContext call) =>
        await compactions.Compact(request, callers.Of(call), call.CancellationToken);

    /// <summary>A txn of the lock and election services. It is validated like a client's, because its keys, values and names come from clients.</summary>
    /// <exception cref="EtcdException">The request was rejected.</exception>
    public Task<TxnResponse> Txn(TxnRequest request, Caller caller, CancellationToken cancellationToken)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request, options.MaxTxnOps));
        CheckSize(request);
        return keyspace.Txn(request, caller, cancellationToken);
    }

    /// <inheritdoc cref="Txn(TxnRequest, Caller, CancellationToken)"/>
    public Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, Caller caller, CancellationToken cancellationToken)
    {
        EtcdException.ThrowIf(RequestChecks.Check(request));
        size.Check(request);
        return keyspace.DeleteRange(request, caller, cancellationToken);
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
