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
/// <item>A response is charged when its size is known, and delays later calls. Lists therefore run a few at a time: otherwise a burst of
/// large ones would all start before the first is charged.</item>
/// <item>The messages of a stream are only delayed, by a <see cref="StreamPacer"/>.</item>
/// <item>Logins have a request rate of their own, because a client logs in before a keep-alive stream or a health check.</item>
/// </list>
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores have no wait handle, and calls outlast a change of the limits.")]
internal sealed class Throttle(long requestsPerSecond, long bytesPerSecond, StoreTraffic traffic, TimeProvider time)
{
    private const int MaxConcurrentLists = 4;

    // A Kubernetes object of that name has more: /registry/configmaps/default/health.
    private const int MaxHealthKeySlashes = 3;

    // The memory of the waiting calls: their requests, and an estimate of the rest.
    private const long MaxWaitingBytes = 64 << 20;
    private const long BytesPerCall = 8 << 10;

    // Delays end on these ticks, so that delayed writes share a batch. Evenly spaced, each would cost all replicas a round and a flush.
    // The responses of streams share no work, so a group of them would only be a burst that delays other stores.
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(50);

    // The longest time that a timer accepts is 49 days.
    private static readonly TimeSpan MaxStreamDelay = TimeSpan.FromDays(1);

    private readonly TokenBucket _requests = new();
    private readonly TokenBucket _bytes = new();
    private readonly TokenBucket _logins = new();
    private readonly SemaphoreSlim _lists = new(MaxConcurrentLists);
    private readonly TaskCompletionSource _lifted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly long _createdAt = time.GetTimestamp();
    private StreamPacer? _streamRequests;
    private StreamPacer? _streamBytes;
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
        if (IsHealthCheck(request) || (request is AuthenticateRequest && TryAdmitLogin()))
        {
            return default;
        }

        var start = time.GetTimestamp();
        var bytes = request?.CalculateSize() ?? 0;
        Turn turn = default;
        (long Requests, long Bytes) taken = default;
        try
        {
            if (Interlocked.Add(ref _waitingBytes, bytes + BytesPerCall) > MaxWaitingBytes + bytes)
            {
                throw Rejection();
            }

            // The waits follow each other, and the last one spaces the calls. For a list, that is the wait for bytes.
            var isDelayed = false;
            var isList = bytesPerSecond > 0 && IsList(request);
            if (isList)
            {
                isDelayed = await Wait(_requests, 1, requestsPerSecond, Left(), cancellationToken);
                taken.Requests = 1;
                if (!await _lists.WaitAsync(Left(), cancellationToken))
                {
                    throw Rejection();
                }
            }

            turn = new Turn(this, isList);
            isDelayed |= await Wait(_bytes, bytes, bytesPerSecond, Left(), cancellationToken);
            taken.Bytes = bytes;
            if (!isList)
            {
                isDelayed |= await Wait(_requests, 1, requestsPerSecond, Left(), cancellationToken);
            }

            CountIf(isDelayed);
            return turn;
        }
        catch
        {
            _requests.Return(taken.Requests);
            _bytes.Return(taken.Bytes);
            turn.Dispose();
            throw;
        }
        finally
        {
            Interlocked.Add(ref _waitingBytes, -(bytes + BytesPerCall));
        }

        TimeSpan Left() => TimeSpan.FromTicks(Math.Max(0, (maxDelay - time.GetElapsedTime(start)).Ticks));
    }

    public ValueTask<bool> PaceRequest(CancellationToken cancellationToken) => requestsPerSecond == 0
        ? default
        : Pace(_streamRequests ?? AddPacer(ref _streamRequests, _requests, requestsPerSecond), 1, cancellationToken);

    /// <summary>Returns whether it has waited.</summary>
    public ValueTask<bool> PaceResponse(long bytes, CancellationToken cancellationToken) =>
        Pace(_streamBytes ?? AddPacer(ref _streamBytes, _bytes, bytesPerSecond), bytes, cancellationToken);

    // etcdctl reads the members, the key "health" and the alarms, and kube-apiserver reads PREFIX/health.
    private static bool IsHealthCheck(IMessage? request) => request switch
    {
        StatusRequest or MemberListRequest or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get } => true,
        RangeRequest { RangeEnd.IsEmpty: true } range => IsHealthKey(range.Key.Span),
        _ => false,
    };

    private static bool IsHealthKey(ReadOnlySpan<byte> key) =>
        key.SequenceEqual("health"u8) || (key.EndsWith("/health"u8) && key.Count((byte)'/') <= MaxHealthKeySlashes);

    // Whether the response can hold any number of keys.
    private static bool IsList(IMessage? request) => request switch
    {
        RangeRequest range => !range.RangeEnd.IsEmpty,
        DeleteRangeRequest deletion => !deletion.RangeEnd.IsEmpty && deletion.PrevKv,
        TxnRequest txn => txn.Success.Any(IsList) || txn.Failure.Any(IsList),
        RequestOp op => IsList(op.RequestRange) || IsList(op.RequestDeleteRange) || IsList(op.RequestTxn),
        _ => false,
    };

    private bool TryAdmitLogin() => requestsPerSecond == 0 || _logins.TryTake(requestsPerSecond, time);

    private StreamPacer AddPacer(ref StreamPacer? pacer, TokenBucket bucket, long perSecond) => LazyInitializer.EnsureInitialized(
        ref pacer, () => new(perSecond, (amount, token) => Wait(bucket, amount, perSecond, MaxStreamDelay, token, endsOnTick: false)));

    private async ValueTask<bool> Pace(StreamPacer pacer, long amount, CancellationToken cancellationToken) =>
        CountIf(await pacer.Pace(amount, cancellationToken));

    private async ValueTask<bool> Wait(
        TokenBucket bucket, long amount, long perSecond, TimeSpan maxDelay, CancellationToken cancellationToken, bool endsOnTick = true)
    {
        var delay = perSecond == 0 || _lifted.Task.IsCompleted ? TimeSpan.Zero : bucket.Take(amount, perSecond, time);
        if (delay == TimeSpan.Zero)
        {
            return false;
        }

        var isInTime = delay <= maxDelay;
        bucket.Return(isInTime ? 0 : amount);
        var wait = endsOnTick ? UntilTickAfter(delay) : delay;
        await _lifted.Task.WaitAsync(wait < maxDelay ? wait : maxDelay, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancellationToken.IsCancellationRequested)
        {
            bucket.Return(isInTime ? amount : 0);
            traffic.CountDelayed();
            throw new OperationCanceledException(cancellationToken);
        }

        return isInTime || _lifted.Task.IsCompleted ? true : throw Rejection();
    }

    private TimeSpan UntilTickAfter(TimeSpan delay)
    {
        var elapsed = time.GetElapsedTime(_createdAt);
        return (Math.Ceiling((elapsed + delay) / Tick) * Tick) - elapsed;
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
    public readonly struct Turn(Throttle? throttle, bool isList) : IDisposable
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
            if (isList)
            {
                throttle!._lists.Release();
            }
        }
    }
}
