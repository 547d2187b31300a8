using System.Collections.Concurrent;

namespace Granary.TestSupport;

/// <summary>
/// A thread that lives as long as the process. Linux sends a child its parent-death signal when the thread that started it exits, not the
/// process, and thread pool threads exit when idle.
/// </summary>
public static class LastingThread
{
    private static readonly BlockingCollection<Action> Work = [];

    static LastingThread() => new Thread(static () =>
    {
        foreach (var work in Work.GetConsumingEnumerable())
        {
            work();
        }
    })
    { IsBackground = true, Name = "starts children" }.Start();

    public static T Run<T>(Func<T> work)
    {
        var task = new Task<T>(work);
        Work.Add(task.RunSynchronously);
        return task.GetAwaiter().GetResult();
    }
}
