namespace Granary.Api.Calls;

/// <summary>
/// Tracks long-running calls: watches, keep-alives and lock waits. At shutdown they are ended first, while their connections are still open,
/// so that each client receives the reason.
/// </summary>
/// <remarks>The waits use the system clock. The services' <see cref="TimeProvider"/> may be an application's fake clock, which would block the shutdown.</remarks>
internal sealed class LongRunningCalls : IDisposable
{
    // Limits the wait for clients that do not read their responses.
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(2);

    // Kestrel reports the end of a call before it has written the status, and loses the status if it closes the connection in between.
    private static readonly TimeSpan WriteTime = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _none = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    /// <summary>Whether calls are being ended because the server stops.</summary>
    public bool AreEnding => _stopping.IsCancellationRequested;

    /// <summary>
    /// Registers a long-running call. The result is canceled when the client disconnects, the deadline passes or the server stops.
    /// </summary>
    public CancellationTokenSource Begin(CallContext call) => call.ConnectionCalls is { } ofConnection
        ? CancellationTokenSource.CreateLinkedTokenSource(call.CancellationToken, Count(call), ofConnection.Count(call))
        : CancellationTokenSource.CreateLinkedTokenSource(call.CancellationToken, OwnerOf(call).Count(call));

    /// <summary>Whether a call is being ended, with all others or with those of its connection.</summary>
    public bool IsEnding(CallContext call) => OwnerOf(call).AreEnding || call.ConnectionCalls is { AreEnding: true };

    /// <summary>
    /// Ends all current and future calls. Returns after their clients have been notified.
    /// </summary>
    public async Task EndAll()
    {
        // Calls may end before the cancellation returns, and others may begin.
        var before = Volatile.Read(ref _count);
        await _stopping.CancelAsync();
        var remaining = Volatile.Read(ref _count);
        if (remaining > 0)
        {
            await _none.Task.WaitAsync(WaitTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (before > 0 || remaining > 0)
        {
            await Task.Delay(WriteTime);
        }
    }

    public void Dispose() => _stopping.Dispose();

    private LongRunningCalls OwnerOf(CallContext call) => call.ApplicationCalls ?? this;

    private CancellationToken Count(CallContext call)
    {
        Interlocked.Increment(ref _count);

        // The call counts until its response has been sent, not only until the service method returns.
        call.HoldUntilEnd(new Ending(this));
        return _stopping.Token;
    }

    private void End()
    {
        if (Interlocked.Decrement(ref _count) == 0 && AreEnding)
        {
            _none.TrySetResult();
        }
    }

    private sealed class Ending(LongRunningCalls calls) : IDisposable
    {
        public void Dispose() => calls.End();
    }
}
