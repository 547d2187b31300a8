namespace Granary.Replication.Raft;

/// <summary>Notifies waiters of a change. A waiter that reads <see cref="Next"/> before it checks its condition misses no change.</summary>
internal sealed class Signal
{
    private TaskCompletionSource _next = NewSource();

    public Task Next => Volatile.Read(ref _next).Task;

    public void Notify() => Interlocked.Exchange(ref _next, NewSource()).SetResult();

    private static TaskCompletionSource NewSource() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
