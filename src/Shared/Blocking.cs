using System.Diagnostics.CodeAnalysis;

namespace Granary.Client;

/// <summary>Implements a synchronous interface with the asynchronous client. Other packages compile this file too.</summary>
internal static class Blocking
{
    /// <summary>Runs the work on the thread pool, because the caller's scheduler may need the thread that is blocked here.</summary>
    /// <remarks>
    /// The pool replaces blocked threads too slowly: with many callers, the responses that would release them wait in its queue until
    /// the calls time out. Each blocked thread of the pool therefore raises the pool's minimum by one.
    /// </remarks>
    public static T Run<T>(Func<Task<T>> work)
    {
        var isReplaced = Thread.CurrentThread.IsThreadPoolThread && TryAddMinThreads(1);
        try
        {
            return Task.Run(work).GetAwaiter().GetResult();
        }
        finally
        {
            if (isReplaced)
            {
                TryAddMinThreads(-1);
            }
        }
    }

    [SuppressMessage("Reliability", "CA2002", Justification = "The copies of this class in all packages must share one lock.")]
    private static bool TryAddMinThreads(int count)
    {
        lock (typeof(IGranaryClient))
        {
            ThreadPool.GetMinThreads(out var workers, out var completionPorts);
            return ThreadPool.SetMinThreads(workers + count, completionPorts);
        }
    }
}
