using System.Diagnostics;
using HdrHistogram;

namespace Granary.Benchmarks.Load;

/// <summary>Starts each request on schedule, whether or not earlier ones have completed.</summary>
internal static class OpenLoop
{
    /// <param name="perSecond">Requests per second.</param>
    /// <param name="continues">Called periodically with the elapsed time. Returns whether to continue.</param>
    /// <param name="request">Makes the request with the given number.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    public static async Task<Percentiles> Run(
        int perSecond, Func<TimeSpan, bool> continues, Func<int, Task> request, CancellationToken cancellationToken)
    {
        var latencies = new LongConcurrentHistogram(1, 60_000_000, 3);
        var running = new List<Task>();
        var begin = Stopwatch.GetTimestamp();
        while (continues(Stopwatch.GetElapsedTime(begin)))
        {
            for (var due = (int)(Stopwatch.GetElapsedTime(begin).TotalSeconds * perSecond); running.Count < due;)
            {
                running.Add(Measure(running.Count));
            }

            await Task.Delay(1, cancellationToken);
        }

        await Task.WhenAll(running);
        return Percentiles.Of(latencies);

        async Task Measure(int number)
        {
            var start = Stopwatch.GetTimestamp();
            await request(number);
            latencies.RecordValue(Math.Max(1, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds));
        }
    }
}
