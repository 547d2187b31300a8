namespace Granary.Replication.Roles;

/// <summary>Runs one round trip for all waiting callers. A caller that arrives during a round waits for the next one.</summary>
public sealed class SharedRounds(Func<Task> round)
{
    private readonly Lock _gate = new();
    private TaskCompletionSource? _next;
    private bool _isRunning;

    /// <summary>Completes as a round does that starts after this call.</summary>
    public Task Join()
    {
        lock (_gate)
        {
            if (!_isRunning)
            {
                _isRunning = true;
                ThreadPool.UnsafeQueueUserWorkItem(static self => _ = self.Run(), this, preferLocal: false);
            }

            return (_next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    private async Task Run()
    {
        while (TakeNext() is { } waiting)
        {
            var running = round();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            waiting.SetFromTask(running);
        }
    }

    private TaskCompletionSource? TakeNext()
    {
        lock (_gate)
        {
            var waiting = _next;
            _next = null;
            _isRunning = waiting is not null;
            return waiting;
        }
    }
}
