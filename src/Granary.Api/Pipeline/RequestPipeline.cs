using System.Diagnostics;
using Google.Protobuf;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Metrics;
using Granary.Api.Traffic;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;
using Grpc.Core;

namespace Granary.Api.Pipeline;

/// <summary>
/// The chain that every call passes on its way to a service, whichever adapter received it: metrics, tracing, sampling, audit, the learner check, the leader
/// check, the user's and the store's rates, the quota and error mapping.
/// A rule that applies to all calls belongs in <see cref="Run"/> and nowhere else.
/// </summary>
/// <remarks>
/// No method throws. An adapter only encodes the response or the failure for its transport. A call gets its response when its
/// <see cref="RequestDeadline"/> is canceled, even if the service has not returned yet.
/// </remarks>
internal sealed class RequestPipeline(
    RpcMetrics metrics,
    RpcSpans spans,
    SlowRequests slow,
    CallSampling sampling,
    CallAudit audit,
    ILeadership leadership,
    ApiOptions options,
    RequestDeadlines deadlines,
    UserRates rates,
    Quota quota,
    Callers callers,
    CallErrors errors,
    LargeResponses large,
    StoreTraffic? traffic = null)
{
    // A call that is admitted at its deadline would time out, and a write would then have an unknown outcome.
    private const double MaxShareOfDelay = 0.8;

    public ValueTask<CallResult<IMessage>> Unary(RpcMethod method, IMessage request, CallContext call) =>
        Start(call, request, method.Rules, method.Unary!);

    /// <returns>The failure, or null.</returns>
    public Task<EtcdException?> ServerStream(RpcMethod method, IMessage request, IResponseStream<IMessage> responses, CallContext call) =>
        Stream(method, request, responses, call, observed => method.ServerStream!(request, observed, call));

    /// <returns>The failure, or null.</returns>
    public Task<EtcdException?> Duplex(
        RpcMethod method, IRequestStream<IMessage> requests, IResponseStream<IMessage> responses, CallContext call)
    {
        var paced = traffic?.Paced(requests, isExempt: method.Rules.HasFlag(MethodRules.NotRateLimited)) ?? requests;
        var metered = metrics.Find(method.Path)!.Metered(paced);
        return Stream(method, request: null, responses, call, observed => method.Duplex!(metered, observed, call));
    }

    /// <summary>Runs a call that is not a method of the API, such as a request of the console. It is not counted as an RPC.</summary>
    /// <param name="call">The call.</param>
    /// <param name="request">The request for the audit log; null if the call's path is sufficient.</param>
    /// <param name="rules">The call's exceptions from the rules.</param>
    /// <param name="serve">Serves the call.</param>
    public ValueTask<CallResult<T>> Custom<T>(CallContext call, IMessage? request, MethodRules rules, Func<ValueTask<T>> serve) =>
        Start(call, request, rules, (_, _) => serve());

    // etcd's Go client moves on to its next endpoint only if the status code is the one of its own release, and that code changed in 3.6.
    private static EtcdError LearnerError(string? clientVersion) =>
        clientVersion is ['3', '.', '4' or '5'] or ['3', '.', '4' or '5', '.', ..] ? EtcdError.NotSupportedForLearnerBefore36 : EtcdError.NotSupportedForLearner;

    // Unlike other clients, an embedding application cannot move to another member.
    private static bool IsForLearner(CallContext call, MethodRules rules, IMessage? request) =>
        call.ApplicationCalls is not null
        || rules.HasFlag(MethodRules.OnLearner)
        || (rules.HasFlag(MethodRules.SerializableOnLearner) && request is RangeRequest { Serializable: true });

    private static TimeSpan MaxDelayOf(CallContext call)
    {
        var left = call.Deadline.Left;
        return MaxShareOfDelay * (call.TimeLeft < left ? call.TimeLeft.Value : left);
    }

    private ValueTask<CallResult<T>> Start<T>(
        CallContext call, IMessage? request, MethodRules rules, Func<IMessage, CallContext, ValueTask<T>> serve) =>
        Begin(call, request) is { } identifying
            ? StartAfter(identifying, call, request, rules, serve)
            : Run(call, request, rules, audit.Begin(call, request), serve);

    // Starts the clock, which Run stops. Returns the wait for the caller's identity, if there is one.
    private Task? Begin(CallContext call, IMessage? request)
    {
        call.Deadline = deadlines.Start(call.CancellationToken);
        return callers.Identify(call, request);
    }

    private async ValueTask<CallResult<T>> StartAfter<T>(
        Task identifying, CallContext call, IMessage? request, MethodRules rules, Func<IMessage, CallContext, ValueTask<T>> serve)
    {
        await identifying;
        return await Run(call, request, rules, audit.Begin(call, request), serve);
    }

    private async Task<EtcdException?> Stream(
        RpcMethod method, IMessage? request, IResponseStream<IMessage> responses, CallContext call, Func<IResponseStream<IMessage>, Task> serve)
    {
        if (Begin(call, request) is { } identifying)
        {
            await identifying;
        }

        if (method.Rules.HasFlag(MethodRules.EndsWithToken) && callers.SignInOf(call) is { } isSignedIn)
        {
            responses = new TokenBoundResponses(responses, isSignedIn);
        }

        if (traffic is not null && !method.Rules.HasFlag(MethodRules.NotRateLimited))
        {
            responses = traffic.Paced(responses);
        }

        var audited = audit.Begin(call, request);
        var metered = metrics.Find(method.Path)!.Metered(responses);
        var result = await Run(call, request, method.Rules | MethodRules.Unlimited, audited, async (_, _) =>
        {
            await serve(audited?.Observe(metered) ?? metered);
            return true;
        });
        return result.Failure;
    }

    // The stages are statements and not middleware, because each asynchronous layer would add 1% to the duration of a small call.
    private async ValueTask<CallResult<T>> Run<T>(
        CallContext call, IMessage? request, MethodRules rules, AuditedCall? audited, Func<IMessage, CallContext, ValueTask<T>> serve)
    {
        using var deadline = call.Deadline;
        var start = Stopwatch.GetTimestamp();
        var counters = metrics.CountStart(call.Method, call.ClientVersion);
        var span = counters is null ? null : spans.Start(call, request);
        sampling.Count(call, request, start);
        traffic?.CountRequest();
        T? response = default;
        EtcdException? failure = null;
        if (leadership.IsLearner && !options.IsReadReplica && !IsForLearner(call, rules, request))
        {
            failure = new EtcdException(LearnerError(call.ClientVersion));
        }
        else if (!leadership.IsLeaderAlive && call.RequiresLeader && !await leadership.WaitForFailover(deadline.Token))
        {
            // etcd's Go client does not retry a watch after this error, so a failover alone must not cause it.
            failure = new EtcdException(EtcdError.NoLeader);
        }
        else if (call.ExternalToken is TokenVerdict.Rejected { Failure: { } unverifiable })
        {
            failure = new EtcdException(unverifiable);
        }
        else if (!rules.HasFlag(MethodRules.NotRateLimited) && !rates.TryAdmit(call))
        {
            failure = await rates.Reject(call);
        }
        else
        {
            try
            {
                using var turn = traffic?.Throttle is { } throttle && (rules & (MethodRules.NotRateLimited | MethodRules.OnlyPaced)) == 0
                    ? await throttle.Admit(counters is { IsStream: true } ? null : request, MaxDelayOf(call), deadline.Token)
                    : default;

                // A caller that the service will reject must not raise the alarm.
                var cost = Quota.CostOf(request);
                if (!quota.TryAdmit(cost) && callers.IsUser(call))
                {
                    await quota.AdmitOrRaiseAlarm(request!, cost, deadline).WaitAsync(deadline.Token);
                }

                if (rules.HasFlag(MethodRules.Unlimited))
                {
                    deadline.Stop();
                    response = await serve(request!, call);
                }
                else
                {
                    var serving = serve(request!, call);
                    response = serving.IsCompleted ? await serving : await serving.AsTask().WaitAsync(deadline.Token);
                }

                if (traffic is not null)
                {
                    turn.Charge(response as IMessage);
                    if (cost > 0)
                    {
                        traffic.CountWritten(request!.CalculateSize());
                    }
                }
            }
            catch (Exception exception)
            {
                failure = errors.Map(deadline.Explain(exception), call, rules.HasFlag(MethodRules.HidesStatusCode));
            }
        }

        failure = audited?.Record(failure?.Error) ?? failure;
        if (failure is not null)
        {
            call.Reservation?.Dispose();
        }

        var code = call.HasTimedOut ? StatusCode.DeadlineExceeded : failure?.Error.Code ?? StatusCode.OK;
        if (call.Reservation is { IsTaken: true })
        {
            CountWhenSent(call, counters, code);
        }
        else
        {
            counters?.CountHandled(code);
        }

        if (counters is not null)
        {
            slow.Check(counters, metrics.CountDuration(counters, start), code, call);
            if (span is not null)
            {
                RpcSpans.End(span, failure is null ? response : null, code, failure?.Error.Text);
            }
        }

        return new CallResult<T>(failure is null ? response : default, failure);
    }

    private void CountWhenSent(CallContext call, RpcMethodMetrics? counters, StatusCode code) =>
        call.HoldUntilEnd(large.Begin(call, isEvicted => counters?.CountHandled(isEvicted ? StatusCode.Unavailable : code)));
}
