using Grpc.Core;

namespace Granary.Server.Facade.Lean;

/// <summary>Ends a call whose time is over: the client is told at once, however long the service takes to notice its token.</summary>
internal sealed class CallDeadline : IDisposable
{
    /// <summary>A timer takes no more than 49 days.</summary>
    public static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(49);

    // The gRPC library's words, so that both ways answer alike.
    private const string Exceeded = "Deadline Exceeded";

    // A timer may be early by a tick of the system's clock. The client's own is to come first: only then does etcd's Go client tell of its context.
    private static readonly TimeSpan Grace = TimeSpan.FromMilliseconds(14);

    private readonly Lock _gate = new();
    private readonly HttpContext _http;
    private readonly CancellationTokenSource _over;
    private readonly ITimer _timer;
    private bool _isStopped;

    /// <param name="http">The call.</param>
    /// <param name="timeout">From now; at most <see cref="MaxTimeout"/>.</param>
    public CallDeadline(HttpContext http, TimeSpan timeout)
    {
        _http = http;
        _over = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        Time = DateTime.UtcNow + timeout;
        _timer = TimeProvider.System.CreateTimer(static deadline => ((CallDeadline)deadline!).OnTimer(), this, timeout + Grace, Timeout.InfiniteTimeSpan);
    }

    /// <summary>In UTC.</summary>
    public DateTime Time { get; }

    /// <summary>Canceled when the time is over, or the client has left.</summary>
    public CancellationToken Token => _over.Token;

    /// <summary>What ends the call; null while there is time. The request must last until it is done.</summary>
    public Task? Expiry { get; private set; }

    /// <summary>Keeps the deadline from ending the call from now on. False if it has: the response is then that of <see cref="Expiry"/>.</summary>
    public bool TryStop()
    {
        lock (_gate)
        {
            return _isStopped = Expiry is null;
        }
    }

    /// <summary>Begins something on the response, unless that has become the deadline's.</summary>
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
        _over.Dispose();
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
            await _over.CancelAsync();
        }
    }
}
