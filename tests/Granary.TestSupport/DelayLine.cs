using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Granary.TestSupport;

/// <summary>Writes data after a fixed delay, as a long link does. It has its own thread, because .NET's timers are too coarse.</summary>
public sealed class DelayLine : IDisposable
{
    private readonly BlockingCollection<(long SentAt, Action Arrive)> _inTransit = [];
    private readonly Thread _thread;

    public DelayLine(TimeSpan delay)
    {
        _thread = new Thread(() => Deliver(delay)) { IsBackground = true };
        _thread.Start();
    }

    public void Send(Stream to, ReadOnlySpan<byte> data)
    {
        var copy = data.ToArray();
        _inTransit.Add((Stopwatch.GetTimestamp(), () => to.Write(copy)));
    }

    /// <summary>Completes when everything that was sent so far has been written.</summary>
    public Task Drain()
    {
        var drained = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _inTransit.Add((Stopwatch.GetTimestamp(), drained.SetResult));
        return drained.Task;
    }

    public void Dispose()
    {
        _inTransit.CompleteAdding();
        _thread.Join();
        _inTransit.Dispose();
    }

    private void Deliver(TimeSpan delay)
    {
        foreach (var (sentAt, arrive) in _inTransit.GetConsumingEnumerable())
        {
            while ((delay - Stopwatch.GetElapsedTime(sentAt)).TotalMicroseconds is > 0 and var left)
            {
                _ = Sleep((uint)left);
            }

            try
            {
                arrive();
            }
            catch (Exception exception) when (exception is IOException or ObjectDisposedException)
            {
                // The connection has closed meanwhile.
            }
        }
    }

    [DllImport("libc", EntryPoint = "usleep")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int Sleep(uint microseconds);
}
