namespace Granary.Storage.Stores.Rocks;

/// <summary>Wakes a store's background work, so that it needs no timer while the store is idle.</summary>
public sealed class StoreActivity
{
    // Null until a caller waits, so that most signals cost one read.
    private TaskCompletionSource? _next;

    /// <summary>Returns a task that completes at the next activity. Take it before inspecting the store.</summary>
    public Task Next()
    {
        var created = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return (Interlocked.CompareExchange(ref _next, created, null) ?? created).Task;
    }

    internal void Signal()
    {
        if (Volatile.Read(ref _next) is not null)
        {
            Interlocked.Exchange(ref _next, null)?.SetResult();
        }
    }
}
