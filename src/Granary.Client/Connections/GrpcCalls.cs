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
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(100);

    // A member that has just joined may not know a new token. Repeated rejections usually have another cause.
    private const int MaxRenewals = 3;

    private readonly Endpoints _endpoints;
    private readonly Tokens _tokens;
    private readonly TimeSpan _timeout;
    private readonly TimeProvider _time;

    public GrpcCalls(GranaryClientOptions options, TimeProvider time)
    {
        options.Validate();
        _endpoints = new Endpoints([.. options.Endpoints.Select(address => new Endpoint(address, options))], time);
        _tokens = new Tokens(options.UserName, options.Password, _endpoints, time);
        (_timeout, _time) = (options.CallTimeout, time);
    }

    public async Task<TResponse> Ask<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        using var activity = Telemetry.Source.StartActivity(method.Name, ActivityKind.Client);
        var start = _time.GetTimestamp();
        var timeout = atMost < _timeout ? atMost.Value : _timeout;
        var renewals = 0;
        var mayBeDone = false;
        HashSet<Endpoint>? followers = null;

        // With less time left, an attempt would probably hit the deadline and leave its outcome unknown.
        var leastTime = timeout / 10;
        for (var attempt = 1; ; attempt++)
        {
            var endpoint = _endpoints.Next(out var rest);
            rest = followers?.Contains(endpoint) == true && rest < Rest ? Rest : rest;
            if (attempt > 1 && rest > TimeSpan.Zero)
            {
                await Task.Delay(TimeSpan.FromTicks(Math.Clamp((Left() - leastTime).Ticks, 0, rest.Ticks)), _time, cancellationToken).ConfigureAwait(false);
            }

            Metadata? headers = null;
            try
            {
                headers = await _tokens.Headers(endpoint, TimeOfAttempt(mayBeRepeated: true), cancellationToken).ConfigureAwait(false);
                var response = await endpoint.Unary.Call(method, request, headers, TimeOfAttempt(mayBeRepeated: method.Kind != CallKind.Write), cancellationToken).ConfigureAwait(false);
                _endpoints.Answered(endpoint);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, StatusCode.OK);
                return response;
            }
            catch (RpcException exception)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (headers is not null && _tokens.IsOutdated(exception) && ++renewals <= MaxRenewals && Left() > leastTime)
                {
                    _tokens.Forget(headers);
                    continue;
                }

                if (Failures.IsForLeader(exception) && IsAnotherToBeAsked(endpoint))
                {
                    continue;
                }

                var isSent = headers is not null && !Failures.IsSurelyNotSent(exception);
                mayBeDone |= isSent && Failures.LeavesOpen(exception);
                if (Failures.IsOfServer(exception) || exception.StatusCode == StatusCode.DeadlineExceeded)
                {
                    // If the token request failed, its endpoint has already been marked as failed.
                    if (headers is not null)
                    {
                        _endpoints.Failed(endpoint);
                    }

                    if ((method.Kind != CallKind.Write || !isSent) && Left() > leastTime * 2)
                    {
                        continue;
                    }
                }
                else if (headers is not null)
                {
                    _endpoints.Answered(endpoint);
                }

                activity?.SetStatus(ActivityStatusCode.Error, exception.Status.Detail);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, exception.StatusCode);
                throw Failures.Exception(exception, mayHaveHappened: method.Kind != CallKind.Read && mayBeDone);
            }
        }

        bool IsAnotherToBeAsked(Endpoint follower)
        {
            (followers ??= []).Add(follower);
            return followers.Count < _endpoints.Count && Left() > leastTime;
        }

        TimeSpan Left() => timeout - _time.GetElapsedTime(start);

        // A retryable attempt gets half of the timeout, so that an unresponsive server leaves time for another endpoint.
        TimeSpan TimeOfAttempt(bool mayBeRepeated) => mayBeRepeated && _endpoints.Count > 1 && timeout / 2 < Left() ? timeout / 2 : Left();
    }

    public async IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var part in Stream(OpenWatch, new WatchRequest { CreateRequest = request }, cancellationToken).ConfigureAwait(false))
        {
            if (part.Refusal is { } reason && _tokens.IsOutdated(reason))
            {
                _tokens.Forget();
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
            await using var pieces = Stream(OpenSnapshot, request, cancellationToken).GetAsyncEnumerator(cancellationToken);
            try
            {
                if (!await pieces.MoveNextAsync().ConfigureAwait(false))
                {
                    yield break;
                }
            }
            catch (GranaryException exception) when (
                _time.GetElapsedTime(start) < _timeout
                && (exception.StatusCode == StatusCode.Unavailable
                    || (exception.InnerException is RpcException refused && _tokens.IsOutdated(refused) && ++renewals <= MaxRenewals)))
            {
                await Task.Delay(Rest, _time, cancellationToken).ConfigureAwait(false);
                continue;
            }

            do
            {
                yield return pieces.Current;
            }
            while (await pieces.MoveNextAsync().ConfigureAwait(false));
            yield break;
        }
    }

    public void Dispose() => _endpoints.Dispose();

    private async IAsyncEnumerable<TResponse> Stream<TRequest, TResponse>(
        Func<Endpoint, TRequest, CallOptions, Task<(IDisposable Call, IAsyncStreamReader<TResponse> Responses)>> open,
        TRequest request,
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
                        (call, responses) = await open(endpoint, request, new CallOptions([.. headers], cancellationToken: cancellationToken)).ConfigureAwait(false);
                    }

                    if (!await responses.MoveNext(cancellationToken).ConfigureAwait(false))
                    {
                        yield break;
                    }
                }
                catch (Exception exception) when (exception is RpcException || IsOfWire(exception))
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    throw Broken(endpoint, headers, exception);
                }

                _endpoints.Answered(endpoint);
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

    private static async Task<(IDisposable, IAsyncStreamReader<WatchPart>)> OpenWatch(Endpoint endpoint, WatchRequest request, CallOptions options)
    {
        options.Headers!.Add(RequiresLeader);
        var call = endpoint.Streams.Watch(options);
        try
        {
            await call.RequestStream.WriteAsync(request).ConfigureAwait(false);
            return (call, call.ResponseStream);
        }
        catch
        {
            call.Dispose();
            throw;
        }
    }

    // A stream that breaks while its first request is being sent may throw a transport exception instead of returning a status.
    private static bool IsOfWire(Exception exception) => exception is IOException or HttpRequestException || exception is InvalidOperationException and not ObjectDisposedException;

    private GranaryException Broken(Endpoint endpoint, Metadata? headers, Exception exception)
    {
        if (exception is not RpcException answered)
        {
            _endpoints.Failed(endpoint);
            return new GranaryException(exception.Message, StatusCode.Unavailable, mayHaveHappened: false, exception);
        }

        if (_tokens.IsOutdated(answered) && headers is not null)
        {
            _tokens.Forget(headers);
        }
        else if (Failures.IsOfServer(answered) && headers is not null)
        {
            _endpoints.Failed(endpoint);
        }

        return Failures.Exception(answered, mayHaveHappened: false);
    }
}
