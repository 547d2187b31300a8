using Granary.Grains.KeyRanges;

namespace Granary.Api.Calls;

/// <summary>The one clock of a request. Its token is canceled when the request timeout has passed, or with the caller's token.</summary>
/// <remarks>
/// <list type="number">
/// <item>Everything below the pipeline waits on this token or on an event. It may pause between attempts, but has no timeout.</item>
/// <item>The owner awaits the work with the token, so work that ignores it cannot hold the response.</item>
/// <item>Work whose duration grows with the data stops the clock. Its waits for a leader still count.</item>
/// <item>Only <see cref="CallErrors"/> turns the expiry into the client's error.</item>
/// </list>
/// The engines' timers are failure detectors. When one of them ends an attempt, the request continues with another.
/// </remarks>
internal sealed class RequestDeadline : IDisposable
{
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _source;
    private readonly CancellationTokenRegistration _link;

    // The time that was left when the clock last started, and when that was.
    private TimeSpan _left;
    private long _startedAt;

    public RequestDeadline(TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        _time = time;
        _left = timeout;
        _startedAt = time.GetTimestamp();
        _source = new CancellationTokenSource(timeout, time);
        Token = _source.Token;
        CallerToken = cancellationToken;
        _link = cancellationToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);
    }

    public CancellationToken Token { get; }

    /// <summary>Whether the timeout, and not the caller, has canceled the token.</summary>
    public bool HasExpired => Token.IsCancellationRequested && !CallerToken.IsCancellationRequested;

    /// <summary>The time until the timeout, while the clock runs.</summary>
    public TimeSpan Left => _left - _time.GetElapsedTime(_startedAt);

    /// <summary>Set when a write is sent. An expiry then leaves its outcome unknown.</summary>
    public bool HasSentWrite { get; set; }

    private CancellationToken CallerToken { get; }

    /// <summary>Stops the clock until the result is disposed of. Pauses must not overlap.</summary>
    public PauseScope Pause()
    {
        Stop();
        return new PauseScope(this);
    }

    /// <summary>Waits with the clock stopped. The queue always moves: a client that has the memory reads, or is evicted.</summary>
    public async Task WaitForMemory(ResponseReservation reservation)
    {
        using var paused = Pause();
        await reservation.WaitForMemory(Token);
    }

    /// <summary>Stops the clock for the rest of the request.</summary>
    public void Stop()
    {
        _left -= _time.GetElapsedTime(_startedAt);
        SetTimer(Timeout.InfiniteTimeSpan);
    }

    /// <summary>Returns a <see cref="RequestExpiredException"/> in place of a cancellation that the expiry has caused.</summary>
    public Exception Explain(Exception exception) =>
        exception is OperationCanceledException && HasExpired ? new RequestExpiredException(HasSentWrite) : exception;

    public void Dispose()
    {
        _link.Dispose();
        _source.Dispose();
    }

    private void Resume()
    {
        _startedAt = _time.GetTimestamp();
        SetTimer(_left > TimeSpan.Zero ? _left : TimeSpan.Zero);
    }

    private void SetTimer(TimeSpan dueTime)
    {
        try
        {
            _source.CancelAfter(dueTime);
        }
        catch (ObjectDisposedException)
        {
            // The token was canceled, and the owner has not waited for the work.
        }
    }

    /// <summary>Restarts the clock of a deadline. The default value does nothing.</summary>
    public readonly struct PauseScope(RequestDeadline? deadline) : IDisposable
    {
        public void Dispose() => deadline?.Resume();
    }
}
