namespace Granary.Streams.Reading;

internal static class Background
{
    /// <summary>Starts work on the thread pool, without the caller's trace and request context.</summary>
    public static Task Run(Func<Task> work)
    {
        using var suppressed = ExecutionContext.SuppressFlow();
        return Task.Run(work);
    }

    /// <summary>Starts work on a scheduler, such as a grain's, without the caller's trace and request context.</summary>
    public static Task Run(Func<Task> work, TaskScheduler scheduler)
    {
        using var suppressed = ExecutionContext.SuppressFlow();
        return Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.DenyChildAttach, scheduler).Unwrap();
    }
}
