using System.Diagnostics;
using Granary.Files;

namespace Granary.Benchmarks.Load;

/// <summary>Flushes a file of its own on the servers' disk, which distinguishes a stall of the disk from a stall of a server.</summary>
internal static class DiskProbe
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    /// <summary>Returns the time of the longest flush, in milliseconds.</summary>
    public static Task<double> LongestFlush(TimeSpan duration, CancellationToken stop) =>
        Task.Factory.StartNew(() => Measure(duration, stop), stop, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static double Measure(TimeSpan duration, CancellationToken stop)
    {
        var path = Path.GetTempFileName();
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.None, FileOptions.DeleteOnClose);
        var block = new byte[4096];
        var longest = 0.0;
        var start = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(start) < duration && !stop.WaitHandle.WaitOne(Interval))
        {
            var flushStart = Stopwatch.GetTimestamp();
            RandomAccess.Write(file, block, fileOffset: 0);
            DurableFiles.Flush(file, path, dataOnly: true);
            longest = Math.Max(longest, Stopwatch.GetElapsedTime(flushStart).TotalMilliseconds);
        }

        return longest;
    }
}
