using System.Runtime.ExceptionServices;

namespace Granary.Orleans.Due;

/// <summary>Takes due keys concurrently, so that they share txns.</summary>
internal static class DueWork
{
    private static readonly ParallelOptions Concurrency = new() { MaxDegreeOfParallelism = 128 };

    /// <summary>A part that fails does not keep the others from running. The exception is that of one of them.</summary>
    public static async Task ForEach<T>(IEnumerable<T> parts, Func<T, Task> take)
    {
        ExceptionDispatchInfo? failure = null;
        await Parallel.ForEachAsync(parts, Concurrency, async (part, _) =>
        {
            try
            {
                await take(part);
            }
            catch (Exception exception)
            {
                failure ??= ExceptionDispatchInfo.Capture(exception);
            }
        });
        failure?.Throw();
    }
}
