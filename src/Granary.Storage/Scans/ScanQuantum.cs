using System.Diagnostics;

namespace Granary.Storage.Scans;

/// <summary>Makes a long scan yield its CPU after each 0.4 ms.</summary>
/// <remarks>
/// A write wakes several threads in turn. While scans occupy all CPUs, each of them would wait for the scheduler's next tick, which comes
/// every 4 ms on many kernels.
/// </remarks>
internal static class ScanQuantum
{
    private static readonly long Length = Stopwatch.Frequency / 2500;

    /// <summary>When the current thread's quantum ends; 0 if it runs no long scans.</summary>
    [field: ThreadStatic]
    internal static long End { get; private set; }

    public static void Start() => End = Stopwatch.GetTimestamp() + Length;

    public static void YieldIfOver()
    {
        if (End != 0 && Stopwatch.GetTimestamp() >= End)
        {
            Thread.Yield();
            Start();
        }
    }
}
