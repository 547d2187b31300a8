using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Client.Connections;

/// <summary>Makes the API's calls over gRPC, with failover, retries and token renewal.</summary>
internal sealed class GrpcCalls : ICalls
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(25), TimeSpan.FromMilliseconds(400));

    private readonly Endpoints _endpoints;
    private readonly Tokens _tokens;
    private readonly GrpcStreams _streams;
    private readonly bool _failsFast;
    private readonly TimeProvider _time;

    public GrpcCalls(GranaryClientOptions options, TimeProvider time)
    {
        options.Validate();
        var source = TokenSource.Of(options, time);
        HasTokenSource = source is not null;
        Logger = options.LoggerFactory?.CreateLogger(Telemetry.Name) ?? NullLogger.Instance;
        CallTimeout = options.CallTimeout;
        _failsFast = options.FailsFast;
        _time = time;
        _tokens = new Tokens(options.UserName, options.Password, source, requiresAuthentication: _failsFast, time);
        _endpoints = new Endpoints(options.Addresses, new ConnectionSettings(options, Logger), _tokens);
        _streams = new GrpcStreams(_endpoints, _tokens, CallTimeout, _failsFast, time);
    }

    public TimeSpan CallTimeout { get; }

    public bool HasTokenSource { get; }

    public bool PassesBatches => true;

    public ILogger Logger { get; }

    public Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> =>
        Call(method, request, affinity: null, atMost < CallTimeout ? atMost.Value : CallTimeout, cancellationToken);

    public Task<TResponse> InvokePinned<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Affinity affinity, TimeSpan? timeout,
        CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> => Call(method, request, affinity, timeout ?? CallTimeout, cancellationToken);

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        _streams.Watch(request, opened: null, cancellationToken);

    /// <inheritdoc cref="GrpcStreams.Watch"/>
    public IAsyncEnumerable<WatchPart> Watch(
        WatchCreateRequest request, Action<IClientStreamWriter<WatchRequest>>? opened, CancellationToken cancellationToken) =>
        _streams.Watch(request, opened, cancellationToken);

    public async IAsyncEnumerable<WatchPart> WatchWithProgress(
        WatchCreateRequest request, WatchProgress progress, [EnumeratorCancellation] CancellationToken token)
    {
        var isReliable = await ProgressRequests.AreReliable(this, token).ConfigureAwait(false);
        var parts = isReliable ? WatchAndSend(request, Serve, token) : Watch(request, token);
        await foreach (var part in parts.ConfigureAwait(false))
        {
            yield return part;
        }

        Task Serve(IClientStreamWriter<WatchRequest> requests, CancellationToken ended) =>
            progress.Serve(next => requests.WriteAsync(next, ended), ended);
    }

    /// <summary>Opens a watch stream, on which <paramref name="send"/> writes further requests until the watch ends.</summary>
    public async IAsyncEnumerable<WatchPart> WatchAndSend(
        WatchCreateRequest request, Func<IClientStreamWriter<WatchRequest>, CancellationToken, Task> send,
        [EnumeratorCancellation] CancellationToken token)
    {
        using var ended = new CancellationTokenSource();
        var ending = ended.Token;
        try
        {
            await foreach (var part in Watch(request, requests => _ = Send(requests), token).ConfigureAwait(false))
            {
                yield return part;
            }
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
        }

        // A request fails only with its watch, which reports the reason itself.
        async Task Send(IClientStreamWriter<WatchRequest> requests) =>
            await send(requests, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        _streams.Snapshot(request, cancellationToken);

    /// <inheritdoc cref="GrpcStreams.Invoke"/>
    public Task<T> Invoke<T>(Func<CallInvoker, CallOptions, Task<T>> call, CancellationToken cancellationToken) =>
        _streams.Invoke(call, cancellationToken);

    public void Dispose() => _endpoints.Dispose();

    private async Task<TResponse> Call<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Affinity? affinity, TimeSpan timeout,
        CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        using var activity = Telemetry.Source.StartActivity(method.Name, ActivityKind.Client);
        var call = new CallState(method.Kind, timeout, _time);
        var isRepeatable = method.Kind != CallKind.Write;
        for (var attempt = 1; ; attempt++)
        {
            while (!isRepeatable && _endpoints.IsFailingOver && call.Remaining > timeout / 2)
            {
                await call.Pause(Delays.First, cancellationToken).ConfigureAwait(false);
            }

            var endpoint = affinity?.Endpoint ?? _endpoints.Next(call.Followers);
            Metadata? token = null;
            try
            {
                token = await _tokens.Headers(endpoint, AttemptTimeout(call, isRepeatable: true), cancellationToken).ConfigureAwait(false);
                var headers = method.RequiresLeader && !_failsFast ? LeaderHeader.AddedTo(token) : token;
                using var connection = affinity?.Acquire() ?? endpoint.Acquire();
                var sending = connection.Unary.Call(method, request, headers, AttemptTimeout(call, isRepeatable), cancellationToken);
                var response = await sending.ConfigureAwait(false);
                affinity?.Keep(connection);
                Telemetry.Called(method.Name, call.Elapsed, attempt, StatusCode.OK);
                return response;
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                Failures.ThrowIfCanceled(call.LastFailure, cancellationToken);
                throw;
            }
            catch (RpcException exception)
            {
                if (token is not null && ErrorTexts.ReasonOf(exception.Status.Detail) == FailureReason.StoreFull)
                {
                    // etcd applies the write that exceeds its quota, and then returns the error. Granary rejects it first.
                    using var connection = endpoint.Acquire();
                    var isGranary = connection.Product.IsKnownAsGranary(token, call.Remaining, cancellationToken);
                    call.Record(exception, mayBeApplied: !await isGranary.ConfigureAwait(false));
                }

                if (!PrepareRetry(call, exception, endpoint, token))
                {
                    activity?.SetStatus(ActivityStatusCode.Error, exception.Status.Detail);
                    Telemetry.Called(method.Name, call.Elapsed, attempt, exception.StatusCode);
                    throw call.LastFailure!;
                }
            }

            // Each endpoint can be tried once without a delay.
            if (attempt > _endpoints.Count)
            {
                call.Delay = Delays.Next(call.Delay);
                await call.Pause(call.Delay, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    // Records a failed attempt, and returns whether another one is safe and has time. The token is null if the login has failed.
    private bool PrepareRetry(CallState call, RpcException failure, Endpoint endpoint, Metadata? token)
    {
        var rule = FailureRule.Of(failure);
        var isTokenRejected = token is not null && _tokens.IsRejection(failure);
        call.Record(failure, mayBeApplied: token is not null && !isTokenRejected && rule.MayBeApplied);
        if (isTokenRejected)
        {
            _tokens.Discard(token!);
            call.Renewals++;
            return call.Renewals <= Tokens.MaxRenewals && call.CanRetry;
        }

        if (rule.Action == FailureAction.TryAnotherMember)
        {
            call.Followers ??= [];
            call.Followers.Add(endpoint);
            return call.Followers.Count < _endpoints.Count && call.CanRetry;
        }

        // A timeout that is longer than the client's is for the server's work, not for reaching the server.
        return rule.Action == FailureAction.LeaveEndpoint && !_failsFast && call.CanRetry && call.Elapsed < CallTimeout;
    }

    // etcd can lose a request that a healthy member has forwarded, so a repeatable attempt leaves time for another one.
    private TimeSpan AttemptTimeout(CallState call, bool isRepeatable)
    {
        var remaining = call.Remaining;
        return isRepeatable && _endpoints.Count > 1 && call.Timeout / 2 < remaining ? call.Timeout / 2 : remaining;
    }
}
