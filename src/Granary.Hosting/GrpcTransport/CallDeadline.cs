using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Enforces a call's deadline. The client is notified immediately, however long the service takes to observe its token.</summary>
internal sealed class CallDeadline : IDisposable
{
    // The gRPC library's message, so that both paths respond alike.
    private const string Exceeded = "Deadline Exceeded";

    // A timer may fire one clock tick early. The client's own timer must fire first: only then does etcd's Go client report its context's error.
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(14);

    private readonly Lock _gate = new();
    private readonly HttpContext _http;
    private readonly CancellationTokenSource _ended;
    private readonly ITimer _timer;
    private bool _isStopped;

    /// <param name="http">The call.</param>
    /// <param name="timeout">From now; at most <see cref="Gateway.GrpcTimeout.MaxTimeout"/>.</param>
    public CallDeadline(HttpContext http, TimeSpan timeout)
    {
        _http = http;
        _ended = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        Time = DateTime.UtcNow + timeout;
        _timer = TimeProvider.System.CreateTimer(static deadline => ((CallDeadline)deadline!).OnTimer(), this, timeout + Grace, Timeout.InfiniteTimeSpan);
    }

    /// <summary>In UTC.</summary>
    public DateTime Time { get; }

    /// <summary>Canceled when the deadline passes or the client disconnects.</summary>
    public CancellationToken Token => _ended.Token;

    /// <summary>The task that ends the call; null before the deadline. The request must stay open until it completes.</summary>
    public Task? Expiry { get; private set; }

    /// <summary>Disarms the deadline. False if it has already fired; <see cref="Expiry"/> then owns the response.</summary>
    public bool TryStop()
    {
        lock (_gate)
        {
            return _isStopped = Expiry is null;
        }
    }

    /// <summary>Starts an operation on the response, unless the deadline has fired.</summary>
    public Task UnlessExpired(Func<Task> begin)
    {
        lock (_gate)
        {
            return Expiry is null ? begin() : Task.CompletedTask;
        }
    }

    public void Dispose()
    {
        TryStop();
        _timer.Dispose();
        _ended.Dispose();
    }

    private void OnTimer()
    {
        lock (_gate)
        {
            // On another thread: the token's callbacks must not run under the lock.
            Expiry = _isStopped ? null : Task.Run(Expire);
        }
    }

    private async Task Expire()
    {
        try
        {
            CallStatus.Write(_http, StatusCode.DeadlineExceeded, Exceeded);
            await _http.Response.CompleteAsync();
        }
        finally
        {
            await _ended.CancelAsync();
        }
    }
}
