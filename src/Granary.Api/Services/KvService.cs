using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Api.Routing;
using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Granary.Grains.Tracing;
using Granary.Hosting.Configuration;
using Granary.Hosting.GrpcTransport;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Api.Services;

/// <summary>The KV service: validates requests and passes them to the keyspace with the call's token.</summary>
internal sealed class KvService(
    Callers callers, Keyspace keyspace, GrainRouter router, LeaderCalls leaders, LocalMember member, RequestSize size, Quota quota, ResponseBudget budget, CallErrors errors, ServerOptions options) : KV.KVBase
{
    public override async Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
    {
        CallErrors.ThrowIf(RequestChecks.Check(request) ?? OfLearner(request, context));
        using var span = GrainTrace.StartCall(request.RangeEnd.IsEmpty ? "KeyReads/Range" : "IKeyRangeReaderGrain/Range");
        var reservation = request.RangeEnd.IsEmpty || request.CountOnly ? null : LargeResponses.Share(budget, context, RangeEvaluation.IsAsRead(request));
        try
        {
            var response = await keyspace.Range(request, callers.Of(context), reservation, context.CancellationToken);
            LargeResponses.Hold(context, reservation);
            return response;
        }
        catch (Exception exception)
        {
            reservation?.Dispose();
            throw await errors.Map(exception, context);
        }
    }

    public override async Task RangeStream(RangeRequest request, IServerStreamWriter<RangeStreamResponse> responseStream, ServerCallContext context)
    {
        CallErrors.ThrowIf(RequestChecks.CheckStream(request) ?? OfLearner(request, context));
        using var span = GrainTrace.StartCall("IKeyRangeReaderGrain/ReadChunk");
        try
        {
            if (!request.Serializable)
            {
                await leaders.ConfirmLeadership(context.CancellationToken);
            }

            await new RangeStreaming(router, member, options).Run(request, callers.Of(context), responseStream.Metered(context), context.CancellationToken);
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("IKeyRangeGrain/Put");
        try
        {
            await CheckQuota(Quota.CostOf(request), context);
            CallErrors.ThrowIf(RequestChecks.Check(request));
            var caller = callers.Of(context);
            size.Check(request);
            return await keyspace.Put(request, caller, context.CancellationToken);
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    // A caller that will be rejected later must not raise the quota alarm.
    private ValueTask CheckQuota(long cost, ServerCallContext context) => callers.IsUser(context) ? quota.Check(cost) : default;

    public override async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, ServerCallContext context)
    {
        CallErrors.ThrowIf(RequestChecks.Check(request));
        using var span = GrainTrace.StartCall("IKeyRangeGrain/DeleteRange");
        var reservation = request.PrevKv && !request.RangeEnd.IsEmpty ? LargeResponses.Share(budget, context) : null;
        try
        {
            var caller = callers.Of(context);
            size.Check(request);
            var response = await keyspace.DeleteRange(request, caller, reservation, context.CancellationToken);
            LargeResponses.Hold(context, reservation);
            return response;
        }
        catch (Exception exception)
        {
            reservation?.Dispose();
            throw await errors.Map(exception, context);
        }
    }

    public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("IKeyRangeGrain/Txn");
        var reservation = Keyspace.Reads(request) ? LargeResponses.Share(budget, context) : null;
        try
        {
            await CheckQuota(Quota.CostOf(request), context);
            CallErrors.ThrowIf(RequestChecks.Check(request, options.MaxTxnOps));
            var caller = callers.Of(context);
            CheckSize(request);
            var response = await keyspace.Txn(request, caller, reservation, context.CancellationToken);
            LargeResponses.Hold(context, reservation);
            return response;
        }
        catch (Exception exception)
        {
            reservation?.Dispose();
            throw await errors.Map(exception, context);
        }
    }

    public override async Task<CompactionResponse> Compact(CompactionRequest request, ServerCallContext context)
    {
        using var span = GrainTrace.StartCall("IKeyspaceGrain/Compact");
        try
        {
            return await keyspace.Compact(request, callers.Of(context), context.CancellationToken);
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
    }

    /// <summary>A txn of the lock and election services. It is validated like a client's, because its keys, values and names come from clients.</summary>
    /// <exception cref="EtcdException">The request was rejected.</exception>
    public async Task<TxnResponse> Txn(TxnRequest request, Caller caller, CancellationToken cancellationToken)
    {
        if (callers.IsUser(caller))
        {
            await quota.Check(Quota.CostOf(request));
        }

        EtcdException.ThrowIf(RequestChecks.Check(request, options.MaxTxnOps));
        CheckSize(request);
        return await keyspace.Txn(request, caller, cancellationToken);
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
        if (!Keyspace.IsReadOnly(request))
        {
            size.Check(request);
        }
    }

    // A learner serves only serializable reads.
    private EtcdError? OfLearner(RangeRequest request, ServerCallContext context) =>
        leaders.IsLearner && !request.Serializable ? LearnerCalls.Refusal(context.Feature<IHttpRequestFeature>()?.Headers[LearnerCalls.VersionHeader]) : null;
}
