namespace Granary.Backup.Uploading;

/// <summary>Ends one thread's wait early. A signal that arrives while the thread is busy ends its next wait.</summary>
internal sealed class Wakeup
{
    private readonly object _gate = new();
    private bool _isSet;

    public void Set()
    {
        lock (_gate)
        {
            _isSet = true;
            Monitor.Pulse(_gate);
        }
    }

    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public void Wait(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var registration = cancellationToken.Register(Set);
        lock (_gate)
        {
            if (!_isSet && timeout > TimeSpan.Zero)
            {
                Monitor.Wait(_gate, timeout);
            }

            _isSet = false;
        }

        cancellationToken.ThrowIfCancellationRequested();
    }
}
