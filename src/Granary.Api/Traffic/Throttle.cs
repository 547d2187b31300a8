using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Api.Traffic;

/// <summary>Delays the calls of a named store's replica to one pair of rates, of which 0 is no limit.</summary>
/// <remarks>
/// <list type="number">
/// <item>A call takes its tokens when it arrives, and sleeps until the earlier debt is paid. So calls proceed in order.</item>
/// <item>A call whose turn would come too late takes none. It is rejected when its time is up, which slows a client's retries.</item>
/// <item>A response is charged when its size is known, and delays later calls. Reads therefore run a few at a time: otherwise a burst of
/// large lists would all start before the first is charged.</item>
/// <item>The messages of a stream have no deadline, and are only delayed.</item>
/// </list>
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle, and calls outlast a change of the limits.")]
internal sealed class Throttle(long requestsPerSecond, long bytesPerSecond, StoreTraffic traffic, TimeProvider time)
{
    private const int MaxConcurrentReads = 4;

    // The memory of the waiting calls: their requests, and an estimate of the rest.
    private const long MaxWaitingBytes = 64 << 20;
    private const long BytesPerCall = 8 << 10;

    // The longest time that a timer accepts is 49 days.
    private static readonly TimeSpan MaxStreamDelay = TimeSpan.FromDays(1);

    private readonly TokenBucket _requests = new();
    private readonly TokenBucket _bytes = new();
    private readonly SemaphoreSlim _reads = new(MaxConcurrentReads);
    private readonly TaskCompletionSource _lifted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _waitingBytes;

    public long RequestsPerSecond => requestsPerSecond;

    public long BytesPerSecond => bytesPerSecond;

    /// <summary>Ends all delays, because other limits apply now.</summary>
    public void Lift() => _lifted.TrySetResult();

    /// <summary>Waits for a call's turn. The caller charges the response to the result, and disposes of it.</summary>
    /// <param name="request">Null for a stream.</param>
    /// <exception cref="EtcdException">The turn has not come within <paramref name="maxDelay"/>, or too many calls wait.</exception>
    public async ValueTask<Turn> Admit(IMessage? request, TimeSpan maxDelay, CancellationToken cancellationToken)
    {
        if (IsHealthCheck(request))
        {
            return new Turn(this, isRead: false);
        }

        var start = time.GetTimestamp();
        var bytes = request?.CalculateSize() ?? 0;
        Turn turn = default;
        try
        {
            if (Interlocked.Add(ref _waitingBytes, bytes + BytesPerCall) > MaxWaitingBytes + bytes)
            {
                throw Rejection();
            }

            var isRead = bytesPerSecond > 0 && IsRead(request);
            if (isRead && !await _reads.WaitAsync(Left(), cancellationToken))
            {
                throw Rejection();
            }

            // One after the other, so that the calls that have waited for bytes do not all start together.
            turn = new Turn(this, isRead);
            var isDelayed = await Wait(_bytes, bytes, bytesPerSecond, Left(), cancellationToken);
            isDelayed |= await Wait(_requests, 1, requestsPerSecond, Left(), cancellationToken);
            CountIf(isDelayed);
            return turn;
        }
        catch
        {
            turn.Dispose();
            throw;
        }
        finally
        {
            Interlocked.Add(ref _waitingBytes, -(bytes + BytesPerCall));
        }

        TimeSpan Left() => TimeSpan.FromTicks(Math.Max(0, (maxDelay - time.GetElapsedTime(start)).Ticks));
    }

    public async ValueTask PaceRequest(CancellationToken cancellationToken) =>
        CountIf(await Wait(_requests, 1, requestsPerSecond, MaxStreamDelay, cancellationToken));

    /// <summary>Returns whether it has waited.</summary>
    public async ValueTask<bool> PaceResponse(long bytes, CancellationToken cancellationToken) =>
        CountIf(await Wait(_bytes, bytes, bytesPerSecond, MaxStreamDelay, cancellationToken));

    // etcdctl reads the key "health" and the alarms, and kube-apiserver reads PREFIX/health.
    private static bool IsHealthCheck(IMessage? request) => request switch
    {
        StatusRequest or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get } => true,
        RangeRequest { RangeEnd.IsEmpty: true } range => range.Key.Span.SequenceEqual("health"u8) || range.Key.Span.EndsWith("/health"u8),
        _ => false,
    };

    // A txn that reads only single keys is usually a write, which must share its flush with others.
    private static bool IsRead(IMessage? request) => request is RangeRequest
        || (request is TxnRequest txn && txn.Success.Concat(txn.Failure).Any(IsList));

    private static bool IsList(RequestOp op) => op.RequestRange is { RangeEnd.IsEmpty: false } || IsRead(op.RequestTxn);

    private async ValueTask<bool> Wait(
        TokenBucket bucket, long amount, long perSecond, TimeSpan maxDelay, CancellationToken cancellationToken)
    {
        var delay = perSecond == 0 || _lifted.Task.IsCompleted ? TimeSpan.Zero : bucket.Take(amount, perSecond, time);
        if (delay == TimeSpan.Zero)
        {
            return false;
        }

        var isInTime = delay <= maxDelay;
        bucket.Return(isInTime ? 0 : amount);
        await _lifted.Task.WaitAsync(isInTime ? delay : maxDelay, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancellationToken.IsCancellationRequested)
        {
            bucket.Return(isInTime ? amount : 0);
            traffic.CountDelayed();
            throw new OperationCanceledException(cancellationToken);
        }

        return isInTime || _lifted.Task.IsCompleted ? true : throw Rejection();
    }

    private bool CountIf(bool isDelayed)
    {
        if (isDelayed)
        {
            traffic.CountDelayed();
        }

        return isDelayed;
    }

    private EtcdException Rejection()
    {
        traffic.CountRejected();
        return new EtcdException(EtcdError.TooManyRequests);
    }

    private void Charge(IMessage response) => _bytes.Take(response.CalculateSize(), bytesPerSecond, time);

    /// <summary>An admitted call. The default value does nothing.</summary>
    public readonly struct Turn(Throttle? throttle, bool isRead) : IDisposable
    {
        public void Charge(IMessage? response)
        {
            if (response is not null && throttle is { BytesPerSecond: > 0 })
            {
                throttle.Charge(response);
            }
        }

        public void Dispose()
        {
            if (isRead)
            {
                throttle!._reads.Release();
            }
        }
    }
}
