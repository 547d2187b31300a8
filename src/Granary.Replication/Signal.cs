namespace Granary.Replication;

/// <summary>Notifies waiters of a change: any number of tasks, and one thread.</summary>
public sealed class Signal
{
    private readonly object _gate = new();
    private TaskCompletionSource? _next;
    private bool _isPending;

    /// <summary>Completes with the next change. A waiter that reads it before it checks its condition misses none.</summary>
    public Task Next
    {
        get
        {
            lock (_gate)
            {
                return (_next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }
        }
    }

    public void Notify()
    {
        lock (_gate)
        {
            _next?.SetResult();
            _next = null;
            _isPending = true;
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Blocks until there has been a change since the previous call, or the timeout has passed.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public void Wait(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var registration = cancellationToken.UnsafeRegister(static signal => ((Signal)signal!).Notify(), this);
        lock (_gate)
        {
            if (!_isPending && timeout > TimeSpan.Zero)
            {
                Monitor.Wait(_gate, timeout);
            }

            _isPending = false;
        }

        cancellationToken.ThrowIfCancellationRequested();
    }
}
