namespace Granary.Client.Connections;

/// <summary>Starts and awaits the work that belongs to the client, and not to one of its calls.</summary>
internal static class BackgroundWork
{
    /// <summary>Runs work without the trace and the other ambient state of the call that has caused it.</summary>
    public static Task Run(Func<Task> work)
    {
        using (ExecutionContext.SuppressFlow())
        {
            return Task.Run(work, CancellationToken.None);
        }
    }

    /// <summary>Waits for a task, and returns whether it has ended, in any way.</summary>
    public static async ValueTask<bool> EndsWithin(this Task task, TimeSpan timeout)
    {
        await task.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }
}
