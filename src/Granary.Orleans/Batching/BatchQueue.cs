using System.Diagnostics;
using Granary.Client;
using Grpc.Core;

namespace Granary.Orleans.Batching;

/// <summary>Combines the requests that arrive while earlier calls are in flight. It is thread-safe.</summary>
/// <remarks>
/// <list type="number">
/// <item>A request waits only while <see cref="MaxPartialCalls"/> calls are in flight, and its batch is not full.</item>
/// <item>A batch has each key and each claim once, so its requests cannot affect each other.</item>
/// <item>If the server rejects a batch, each request is sent alone, and gets its own outcome. An unknown outcome applies to all.</item>
/// <item>A request's timeout includes its wait for a batch.</item>
/// <item>A request that is canceled or times out leaves its batch, unless that has been sent. A call ends with its last request.</item>
/// </list>
/// </remarks>
/// <param name="sendOne">Sends a request by itself.</param>
/// <param name="sendAll">Returns the results in the order of the requests.</param>
/// <param name="callTimeout">Returns the timeout that each of those calls has by itself.</param>
/// <param name="time">Measures that timeout.</param>
internal sealed class BatchQueue<TRequest, TResult>(
    Func<TRequest, CancellationToken, Task<TResult>> sendOne,
    Func<IReadOnlyList<TRequest>, CancellationToken, Task<IEnumerable<TResult>>> sendAll,
    Func<TimeSpan> callTimeout,
    TimeProvider time)
{
    // With two, the server works on one batch while the client handles the other.
    private const int MaxPartialCalls = 2;

    private readonly Lock _gate = new();
    private readonly HashSet<Bytes> _waitingKeys = [];
    private readonly HashSet<Bytes> _waitingClaims = [];
    private RequestBatch<TRequest, TResult>? _waiting;
    private int _waitingBytes;
    private int _calls;

    // These are within the servers' default limits, and shrink if a server has lower ones. A batch's buffer is no large object.
    private volatile int _maxRequests = 64;
    private volatile int _maxBytes = 80_000;

    /// <summary>Whether the requests are writes, whose outcome is unknown if they time out after they were sent.</summary>
    public bool HasWrites { get; init; }

    public int MaxRequests => Math.Max(1, _maxRequests);

    public Task<TResult> Run(TRequest request, Bytes key, int bytes, CancellationToken cancellationToken) =>
        Run(request, key, claims: [], bytes, cancellationToken);

    public Task<TResult> Run(TRequest request, Bytes key, Bytes[] claims, int bytes, CancellationToken cancellationToken)
    {
        bool canJoin;
        lock (_gate)
        {
            canJoin = bytes <= _maxBytes / 2 && !_waitingKeys.Contains(key) && (claims is [] || !_waitingClaims.Overlaps(claims));
            if (canJoin && _calls >= MaxPartialCalls)
            {
                if (_waiting is not null && (_waiting.Count >= _maxRequests || _waitingBytes + bytes > _maxBytes))
                {
                    SendWaiting();
                }

                _waiting ??= new RequestBatch<TRequest, TResult>(HasWrites, callTimeout(), time);
                _waitingKeys.Add(key);
                foreach (var claim in claims)
                {
                    _waitingClaims.Add(claim);
                }

                _waitingBytes += bytes;
                return _waiting.Add(request, cancellationToken);
            }

            // Requests that never wait are not counted, or a stream of them would keep the others waiting.
            _calls += canJoin ? 1 : 0;
        }

        return canJoin ? SendDirectly(request, cancellationToken) : sendOne(request, cancellationToken);
    }

    private async Task<TResult> SendDirectly(TRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await sendOne(request, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            EndCall();
        }
    }

    private void EndCall()
    {
        lock (_gate)
        {
            _calls--;
            if (_calls < MaxPartialCalls && _waiting is not null)
            {
                SendWaiting();
            }
        }
    }

    // The batch runs without the scheduler and the context of any caller.
    private void SendWaiting()
    {
        var (batch, bytes) = (_waiting!, _waitingBytes);
        (_waiting, _waitingBytes) = (null, 0);
        _waitingKeys.Clear();
        _waitingClaims.Clear();
        _calls++;
        ThreadPool.UnsafeQueueUserWorkItem(state => _ = Send(batch, bytes), state: null);
    }

    private async Task Send(RequestBatch<TRequest, TResult> batch, int bytes)
    {
        var requests = batch.Send();
        try
        {
            if (requests.Count < 2 || !await TrySendTogether(requests, bytes, batch.Abandoned))
            {
                await Task.WhenAll(requests.Select(pending => SendAlone(pending, batch.Abandoned)));
            }
        }
        catch (Exception exception)
        {
            requests.ForEach(pending => pending.TrySetException(exception));
        }
        finally
        {
            batch.Dispose();
            EndCall();
        }
    }

    // Returns false if the batch has had no effect, for a reason that may be one request's alone.
    private async Task<bool> TrySendTogether(List<WaitingRequest<TRequest, TResult>> batch, int bytes, CancellationToken abandoned)
    {
        using var span = BatchSpans.Start(batch.Select(static pending => pending.Trace));
        try
        {
            var results = await sendAll(batch.ConvertAll(static pending => pending.Request), abandoned);
            foreach (var (pending, result) in batch.Zip(results))
            {
                pending.TrySetResult(result);
            }

            return true;
        }
        catch (GranaryException exception) when (
            exception is { MayHaveHappened: false, StatusCode: not (StatusCode.Unavailable or StatusCode.DeadlineExceeded) })
        {
            if (exception.Reason == FailureReason.TooManyOperations)
            {
                _maxRequests = Math.Min(_maxRequests, batch.Count / 2);
            }
            else if (exception.Reason == FailureReason.RequestTooLarge)
            {
                _maxBytes = Math.Min(_maxBytes, bytes / 2);
            }

            return false;
        }
    }

    private async Task SendAlone(WaitingRequest<TRequest, TResult> pending, CancellationToken abandoned)
    {
        try
        {
            if (!pending.Task.IsCompleted)
            {
                Activity.Current = pending.Trace is { IsStopped: false } trace ? trace : null;
                pending.TrySetResult(await sendOne(pending.Request, abandoned));
            }
        }
        catch (Exception exception)
        {
            pending.TrySetException(exception);
        }
    }
}
