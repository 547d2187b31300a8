using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Client.Connections;

/// <summary>The base of the transports that have no endpoints or tokens to manage. It adds the timeout, retries and telemetry to their attempts.</summary>
internal abstract class DirectCalls : ICalls
{
    protected const string WatchMethod = "/etcdserverpb.Watch/Watch";
    protected const string SnapshotMethod = "/etcdserverpb.Maintenance/Snapshot";

    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(500));

    private readonly TimeProvider _time;

    /// <exception cref="ArgumentException">The timeout is out of range.</exception>
    protected DirectCalls(TimeSpan callTimeout, TimeProvider time)
    {
        GranaryClientOptions.ValidateCallTimeout(callTimeout);
        (CallTimeout, _time) = (callTimeout, time);
    }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    public TimeSpan CallTimeout { get; }

    public bool PassesBatches => true;

    public virtual ILocalReads? Local => null;

    public async Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        using var activity = Telemetry.Source.StartActivity(method.Name, ActivityKind.Client);
        var start = _time.GetTimestamp();
        var timeout = atMost < CallTimeout ? atMost.Value : CallTimeout;
        var delay = Delays.First;
        var mayBeApplied = false;
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var remaining = TimeSpan.FromTicks(Math.Max(0, (timeout - _time.GetElapsedTime(start)).Ticks));
                var response = await Attempt(method, request, remaining, cancellationToken).ConfigureAwait(false);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, StatusCode.OK);
                return response;
            }
            catch (RpcException exception)
            {
                cancellationToken.ThrowIfCancellationRequested();
                mayBeApplied |= FailureRule.Of(exception).MayBeApplied;
                if (IsRetryable(method.Kind, exception, attempt) && _time.GetElapsedTime(start) + delay < timeout)
                {
                    await Task.Delay(delay, _time, cancellationToken).ConfigureAwait(false);
                    delay = Delays.Next(delay);
                    continue;
                }

                activity?.SetStatus(ActivityStatusCode.Error, exception.Status.Detail);
                Telemetry.Called(method.Name, _time.GetElapsedTime(start), attempt, exception.StatusCode);
                throw Failures.Exception(exception, mayHaveHappened: method.Kind != CallKind.Read && mayBeApplied);
            }
        }
    }

    public abstract IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken);

    public virtual IAsyncEnumerable<WatchPart> WatchWithProgress(
        WatchCreateRequest request, WatchProgress progress, CancellationToken token) => Watch(request, token);

    public abstract IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken);

    public void Dispose()
    {
        // The host owns the silo or the Orleans client, and calls end with it.
    }

    /// <summary>Whether another attempt is safe and may succeed.</summary>
    protected virtual bool IsRetryable(CallKind kind, RpcException failure, int attempt) => failure.StatusCode == StatusCode.Unavailable && kind != CallKind.Write;

    /// <summary>Makes one attempt of a unary call.</summary>
    /// <exception cref="RpcException">The attempt has failed, has timed out or was canceled.</exception>
    protected abstract Task<TResponse> Attempt<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>;
}
