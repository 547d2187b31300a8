using System.Numerics;

namespace Granary.Api.Metrics;

/// <summary>A histogram of durations, with eight buckets for each power of two of microseconds. Updated by every call, and read on demand.</summary>
internal sealed class DurationCounts
{
    private const int StepBits = 3;
    private const int Steps = 1 << StepBits;

    // The last bucket holds all durations above 16 minutes.
    public const int Classes = 28 * Steps;

    private readonly long[] _counts = new long[Classes];

    public void Add(TimeSpan duration) => Interlocked.Increment(ref _counts[ClassOf((ulong)Math.Max(0, duration.Ticks / TimeSpan.TicksPerMicrosecond))]);

    /// <summary>The count of one bucket since start-up.</summary>
    public long Of(int index) => Interlocked.Read(ref _counts[index]);

    /// <summary>The lower bound of a bucket, in microseconds.</summary>
    public static double StartOf(int index) => index < Steps ? index : (double)(Steps + index % Steps) * (1L << (index / Steps - 1));

    private static int ClassOf(ulong microseconds)
    {
        if (microseconds < Steps)
        {
            return (int)microseconds;
        }

        var shift = BitOperations.Log2(microseconds) - StepBits;
        return Math.Min(Classes - 1, shift * Steps + (int)(microseconds >> shift));
    }
}
