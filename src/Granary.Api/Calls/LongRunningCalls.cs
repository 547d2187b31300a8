namespace Granary.Api.Calls;

/// <summary>
/// Tracks long-running calls: watches, keep-alives and lock waits. At shutdown they are ended first, while their connections are still open,
/// so that each client receives the reason.
/// </summary>
internal sealed class LongRunningCalls(TimeProvider time) : IDisposable
{
    // Limits the wait for clients that do not read their responses.
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(2);

    // When a connection closes, .NET clients discard an unread response, and Kestrel loses one that it is about to write.
    private static readonly TimeSpan ReadTime = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _none = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    /// <summary>Whether calls are being ended because the server stops.</summary>
    public bool AreEnding => _stopping.IsCancellationRequested;

    /// <summary>
    /// Registers a long-running call. The result is canceled when the client disconnects, the deadline passes or the server stops.
    /// </summary>
    public CancellationTokenSource Begin(CallContext call)
    {
        Interlocked.Increment(ref _count);

        // The call counts until its response has been sent, not only until the service method returns.
        call.HoldUntilEnd(new Ending(this));
        return CancellationTokenSource.CreateLinkedTokenSource(call.CancellationToken, _stopping.Token);
    }

    /// <summary>
    /// Ends all current and future calls. Returns after their clients have been notified and have had a moment to read the status.
    /// </summary>
    public async Task EndAll()
    {
        await _stopping.CancelAsync();
        if (Volatile.Read(ref _count) > 0)
        {
            await _none.Task.WaitAsync(WaitTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(ReadTime, time);
        }
    }

    public void Dispose() => _stopping.Dispose();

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
