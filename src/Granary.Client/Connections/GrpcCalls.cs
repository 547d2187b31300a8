using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Makes the API's calls over gRPC, with failover, retries and token renewal.</summary>
internal sealed class GrpcCalls : ICalls
{
    // With this header etcd ends a watch when its member has no leader, so the watch can resume on another endpoint.
    private static readonly Metadata.Entry RequiresLeader = new("hasleader", "true");

    // The delay before retrying an endpoint that is not the leader or did not respond.
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    // A member that has just joined may not know a new token. Repeated rejections usually have another cause.
    private const int MaxRenewals = 3;

    private readonly Endpoints _endpoints;
    private readonly Tokens _tokens;
    private readonly TimeSpan _timeout;
    private readonly bool _failsFast;
    private readonly TimeProvider _time;

    public GrpcCalls(GranaryClientOptions options, TimeProvider time)
    {
        options.Validate();
        _endpoints = new Endpoints([.. options.Endpoints.Select(address => new Endpoint(address, options))], time);
        var source = TokenSource.Of(options, time);
        _tokens = new Tokens(options.UserName, options.Password, source, requiresAuthentication: options.FailsFast, _endpoints, time);
        HasTokenSource = source is not null;
        (_timeout, _failsFast, _time) = (options.CallTimeout, options.FailsFast, time);
    }

    public bool HasTokenSource { get; }

    public Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> =>
        Call(method, request, affinity: null, atMost < _timeout ? atMost.Value : _timeout, cancellationToken);

    public Task<TResponse> InvokePinned<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Affinity affinity, TimeSpan? timeout,
        CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> => Call(method, request, affinity, timeout ?? _timeout, cancellationToken);

    private async Task<TResponse> Call<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Affinity? affinity, TimeSpan timeout,
        CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        using var activity = Telemetry.Source.StartActivity(method.Name, ActivityKind.Client);
        var start = _time.GetTimestamp();
        var renewals = 0;
        var mayBeApplied = false;
        HashSet<Endpoint>? followers = null;

        // With less time left, an attempt would probably hit the deadline and leave its outcome unknown.
        var minAttemptTime = timeout / 10;
        for (var attempt = 1; ; attempt++)
        {
            var backoff = RetryInterval;
            var endpoint = affinity?.Endpoint ?? _endpoints.Next(out backoff);
            backoff = followers?.Contains(endpoint) == true && backoff < RetryInterval ? RetryInterval : backoff;
            if (attempt > 1 && backoff > TimeSpan.Zero)
            {
                await Task.Delay(TimeSpan.FromTicks(Math.Clamp((Remaining() - minAttemptTime).Ticks, 0, backoff.Ticks)), _time, cancellationToken).ConfigureAwait(false);
            }

            Metadata? headers = null;
            try
            {
                headers = await _tokens.Headers(endpoint, AttemptTimeout(isRetryable: true), cancellationToken).ConfigureAwait(false);
                var response = await endpoint.Unary.Call(method, request, headers, AttemptTimeout(isRetryable: method.Kind != CallKind.Write), cancellationToken).ConfigureAwait(false);
                _endpoints.Responded(endpoint);
                affinity?.Endpoint = endpoint;
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, StatusCode.OK);
                return response;
            }
            catch (RpcException exception)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (headers is not null && _tokens.IsRejection(exception) && ++renewals <= MaxRenewals && Remaining() > minAttemptTime)
                {
                    _tokens.Discard(headers);
                    continue;
                }

                if (Failures.IsNotLeader(exception) && HasUntriedEndpoint(endpoint))
                {
                    continue;
                }

                var isSent = headers is not null && !Failures.IsCertainlyNotSent(exception);
                mayBeApplied |= isSent && Failures.IsOutcomeUnknown(exception);
                if (Failures.IsUnavailable(exception) || exception.StatusCode == StatusCode.DeadlineExceeded)
                {
                    // If the token request failed, its endpoint has already been marked as failed.
                    if (headers is not null)
                    {
                        _endpoints.Failed(endpoint);
                    }

                    // A longer timeout is for the server's work, not for reaching the server.
                    var hasTime = Remaining() > minAttemptTime * 2 && _time.GetElapsedTime(start) < _timeout;
                    if (!_failsFast && (method.Kind != CallKind.Write || !isSent) && hasTime)
                    {
                        continue;
                    }
                }
                else if (headers is not null)
                {
                    _endpoints.Responded(endpoint);
                }

                activity?.SetStatus(ActivityStatusCode.Error, exception.Status.Detail);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, exception.StatusCode);
                throw Failures.Exception(exception, mayHaveHappened: method.Kind != CallKind.Read && mayBeApplied);
            }
        }

        bool HasUntriedEndpoint(Endpoint follower)
        {
            (followers ??= []).Add(follower);
            return followers.Count < _endpoints.Count && Remaining() > minAttemptTime;
        }

        TimeSpan Remaining() => timeout - _time.GetElapsedTime(start);

        // A retryable attempt gets half of the timeout, so that an unresponsive server leaves time for another endpoint.
        TimeSpan AttemptTimeout(bool isRetryable) => isRetryable && _endpoints.Count > 1 && timeout / 2 < Remaining() ? timeout / 2 : Remaining();
    }

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) => Watch(request, opened: null, cancellationToken);

    /// <summary>Opens a watch stream on which the caller can send further requests, such as progress requests.</summary>
    /// <param name="request">The watch to create.</param>
    /// <param name="opened">Receives the request stream after <paramref name="request"/> has been sent.</param>
    /// <param name="cancellationToken">A token that cancels the watch.</param>
    public async IAsyncEnumerable<WatchPart> Watch(
        WatchCreateRequest request, Action<IClientStreamWriter<WatchRequest>>? opened, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var parts = Stream((endpoint, options) => OpenWatch(endpoint, request, opened, options), cancellationToken);
        await foreach (var part in parts.ConfigureAwait(false))
        {
            if (part.Refusal is { } reason && _tokens.IsRejection(reason))
            {
                _tokens.Discard();
                throw Failures.OfWatch(reason);
            }

            yield return part;
        }
    }

    public async IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Until the first chunk arrives, the call can be retried on another endpoint and with a new token.
        var start = _time.GetTimestamp();
        var renewals = 0;
        while (true)
        {
            await using var chunks = Stream((endpoint, options) => OpenSnapshot(endpoint, request, options), cancellationToken).GetAsyncEnumerator(cancellationToken);
            try
            {
                if (!await chunks.MoveNextAsync().ConfigureAwait(false))
                {
                    yield break;
                }
            }
            catch (GranaryException exception) when (
                _time.GetElapsedTime(start) < _timeout
                && ((exception.StatusCode == StatusCode.Unavailable && !_failsFast)
                    || (exception.InnerException is RpcException rejected && _tokens.IsRejection(rejected) && ++renewals <= MaxRenewals)))
            {
                await Task.Delay(RetryInterval, _time, cancellationToken).ConfigureAwait(false);
                continue;
            }

            do
            {
                yield return chunks.Current;
            }
            while (await chunks.MoveNextAsync().ConfigureAwait(false));
            yield break;
        }
    }

    /// <summary>Makes one attempt of a call that the other methods cannot express, such as one with trailers. After a rejected token, the next call logs in again.</summary>
    /// <param name="call">Makes the call with a generated client. The options have the token, and their headers may be added to.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="GranaryException">The server returned an error or did not respond.</exception>
    public async Task<T> Invoke<T>(Func<CallInvoker, CallOptions, Task<T>> call, CancellationToken cancellationToken)
    {
        var endpoint = _endpoints.Next(out _);
        Metadata? headers = null;
        try
        {
            headers = await _tokens.Headers(endpoint, _timeout, cancellationToken).ConfigureAwait(false);
            return await call(endpoint.Streams, new CallOptions([.. headers], cancellationToken: cancellationToken)).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is RpcException || Failures.IsTransportFailure(exception))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw RecordFailure(endpoint, headers, exception);
        }
    }

    public void Dispose() => _endpoints.Dispose();

    private async IAsyncEnumerable<TResponse> Stream<TResponse>(
        Func<Endpoint, CallOptions, Task<(IDisposable Call, IAsyncStreamReader<TResponse> Responses)>> open,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var endpoint = _endpoints.Next(out _);
        IDisposable? call = null;
        try
        {
            Metadata? headers = null;
            IAsyncStreamReader<TResponse>? responses = null;
            while (true)
            {
                try
                {
                    if (responses is null)
                    {
                        headers = await _tokens.Headers(endpoint, _timeout, cancellationToken).ConfigureAwait(false);
                        (call, responses) = await open(endpoint, new CallOptions([.. headers], cancellationToken: cancellationToken)).ConfigureAwait(false);
                    }

                    if (!await responses.MoveNext(cancellationToken).ConfigureAwait(false))
                    {
                        yield break;
                    }
                }
                catch (Exception exception) when (exception is RpcException || Failures.IsTransportFailure(exception))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    throw RecordFailure(endpoint, headers, exception);
                }

                _endpoints.Responded(endpoint);
                yield return responses.Current;
            }
        }
        finally
        {
            call?.Dispose();
        }
    }

    private static Task<(IDisposable, IAsyncStreamReader<SnapshotResponse>)> OpenSnapshot(Endpoint endpoint, SnapshotRequest request, CallOptions options)
    {
        var call = endpoint.Maintenance.Snapshot(request, options);
        return Task.FromResult<(IDisposable, IAsyncStreamReader<SnapshotResponse>)>((call, call.ResponseStream));
    }

    private async Task<(IDisposable, IAsyncStreamReader<WatchPart>)> OpenWatch(
        Endpoint endpoint, WatchCreateRequest request, Action<IClientStreamWriter<WatchRequest>>? opened, CallOptions options)
    {
        // A watch that cannot move to another endpoint should outlast an election.
        if (!_failsFast)
        {
            options.Headers!.Add(RequiresLeader);
        }

        var call = endpoint.Streams.Watch(options);
        try
        {
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request }).ConfigureAwait(false);
            opened?.Invoke(call.RequestStream);
            return (call, call.ResponseStream);
        }
        catch (InvalidOperationException exception) when (exception is not ObjectDisposedException)
        {
            // This is how the library reports a stream that broke before its first request was sent.
            call.Dispose();
            throw new IOException(exception.Message, exception);
        }
        catch
        {
            call.Dispose();
            throw;
        }
    }

    private GranaryException RecordFailure(Endpoint endpoint, Metadata? headers, Exception exception)
    {
        if (exception is not RpcException status)
        {
            _endpoints.Failed(endpoint);
            return new GranaryException(exception.Message, StatusCode.Unavailable, mayHaveHappened: false, exception);
        }

        if (_tokens.IsRejection(status) && headers is not null)
        {
            _tokens.Discard(headers);
        }
        else if (Failures.IsUnavailable(status) && headers is not null)
        {
            _endpoints.Failed(endpoint);
        }

        return Failures.Exception(status, mayHaveHappened: false);
    }
}
