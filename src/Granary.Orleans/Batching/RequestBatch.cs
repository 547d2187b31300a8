using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Granary.Client;
using Grpc.Core;

namespace Granary.Orleans.Batching;

/// <summary>The requests that share a call, and one timer for their timeouts. It is thread-safe.</summary>
/// <param name="hasWrites">Whether the outcome of a request is unknown if it times out after it was sent.</param>
/// <param name="timeout">It runs for each request from its arrival, and covers the wait and the calls.</param>
/// <param name="time">Measures that timeout.</param>
internal sealed class RequestBatch<TRequest, TResult>(bool hasWrites, TimeSpan timeout, TimeProvider time) : IDisposable
{
    private readonly Lock _gate = new();
    private readonly List<WaitingRequest<TRequest, TResult>> _requests = [];

    [SuppressMessage("Usage", "CA2213", Justification = "It has no timer, and a late caller may still cancel it.")]
    private readonly CancellationTokenSource _abandoned = new();

    private ITimer? _timer;
    private int _left;
    private bool _isSent;

    /// <summary>The number of requests that have joined. Only the caller of <see cref="Add"/> may read it.</summary>
    public int Count => _requests.Count;

    /// <summary>Canceled when all callers have canceled or timed out after the batch was sent.</summary>
    public CancellationToken Abandoned => _abandoned.Token;

    public Task<TResult> Add(TRequest request, CancellationToken cancellationToken)
    {
        var waiting = new WaitingRequest<TRequest, TResult>(request, time.GetTimestamp());
        lock (_gate)
        {
            _requests.Add(waiting);
            _timer ??= time.CreateTimer(
                static batch => ((RequestBatch<TRequest, TResult>)batch!).Expire(), this, timeout, Timeout.InfiniteTimeSpan);
        }

        if (cancellationToken.CanBeCanceled)
        {
            waiting.Registration = cancellationToken.UnsafeRegister(Cancel, waiting);
        }

        return waiting.Task;
    }

    /// <summary>Returns the requests whose callers still wait. From now on, they count as sent.</summary>
    public List<WaitingRequest<TRequest, TResult>> Send()
    {
        lock (_gate)
        {
            _isSent = true;
            return _left == 0 ? _requests : _requests.FindAll(static waiting => !waiting.Task.IsCompleted);
        }
    }

    public void Dispose()
    {
        _timer?.Dispose();
        _requests.ForEach(static waiting => waiting.Registration.Unregister());
    }

    private void Cancel(object? waiting, CancellationToken token)
    {
        lock (_gate)
        {
            _left += ((WaitingRequest<TRequest, TResult>)waiting!).TrySetCanceled(token) ? 1 : 0;
        }

        AbandonIfAllHaveLeft();
    }

    private void Expire()
    {
        lock (_gate)
        {
            foreach (var waiting in _requests)
            {
                var remaining = timeout - time.GetElapsedTime(waiting.Arrival);
                if (remaining > TimeSpan.Zero)
                {
                    _timer!.Change(TimeSpan.FromMilliseconds(Math.Ceiling(remaining.TotalMilliseconds)), Timeout.InfiniteTimeSpan);
                    return;
                }

                _left += !waiting.Task.IsCompleted && waiting.TrySetException(TimedOut()) ? 1 : 0;
            }

            // The next request to join needs a timer of its own.
            _timer!.Dispose();
            _timer = null;
        }

        AbandonIfAllHaveLeft();
    }

    private GranaryException TimedOut()
    {
        var seconds = timeout.TotalSeconds.ToString("0.###", CultureInfo.InvariantCulture);
        return new GranaryException($"The server did not respond within {seconds} s.", StatusCode.DeadlineExceeded, hasWrites && _isSent);
    }

    private void AbandonIfAllHaveLeft()
    {
        if (Volatile.Read(ref _isSent) && _requests.TrueForAll(static waiting => waiting.Task.IsCompleted))
        {
            _abandoned.Cancel();
        }
    }
}

/// <summary>A request that has joined a batch, and its outcome.</summary>
internal sealed class WaitingRequest<TRequest, TResult>(TRequest request, long arrival)
    : TaskCompletionSource<TResult>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    public TRequest Request => request;

    public long Arrival => arrival;

    public Activity? Trace { get; } = Activity.Current;

    public CancellationTokenRegistration Registration { get; set; }
}
