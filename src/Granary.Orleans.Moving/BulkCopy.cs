using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Moving;

/// <summary>Runs one step for many items concurrently, and logs its progress.</summary>
/// <remarks>It continues after a failure, so that one run names several bad items, but not through a whole outage.</remarks>
internal sealed partial class BulkCopy(string work, ILogger logger)
{
    private const int MaxFailures = 100;
    private const int NamedFailures = 10;

    private readonly MessageThrottle _reports = new(TimeProvider.System, TimeSpan.FromSeconds(10));
    private readonly ConcurrentQueue<(string Item, Exception Cause)> _failures = new();
    private long _checked;
    private long _changed;

    /// <summary>The default suits the connection pool of an old provider.</summary>
    public int Concurrency { get; init; } = 32;

    /// <summary>The approximate number of items, for an estimate of the remaining time; 0 if it is unknown.</summary>
    public long Expected { get; init; }

    /// <summary>Returns the number of items for which the step has returned true.</summary>
    public async Task<long> Run<T>(
        IAsyncEnumerable<T> items, Func<T, CancellationToken, Task<bool>> step, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();

        // The first report should have a rate.
        _reports.TryPass();
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = Concurrency, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(items.TakeWhile(_ => _failures.Count < MaxFailures), parallel, async (item, token) =>
        {
            try
            {
                Interlocked.Add(ref _changed, await step(item, token) ? 1 : 0);
            }
            catch (Exception failure) when (!token.IsCancellationRequested)
            {
                _failures.Enqueue(($"{item}", failure));
            }

            var done = Interlocked.Increment(ref _checked);
            if (_reports.TryPass())
            {
                var rest = Stopwatch.GetElapsedTime(start) * (Expected - done) / done;
                var estimate = Expected > done ? $" About {MoveDuration.Describe(rest)} remain." : "";
                LogProgress(logger, work, done, Interlocked.Read(ref _changed), estimate);
            }
        });

        if (_failures.TryPeek(out var first))
        {
            var named = _failures.Take(NamedFailures).Select(static failure => $"\n{failure.Item}: {failure.Cause.Message}");
            throw new InvalidOperationException(
                $"{work} has failed for {_failures.Count} of {_checked} items so far. It can be repeated.{string.Concat(named)}",
                first.Cause);
        }

        LogComplete(logger, work, _checked, _changed);
        return _changed;
    }

    [LoggerMessage(10, LogLevel.Information, "{Work}: {Checked} checked and {Changed} written so far.{Estimate}")]
    private static partial void LogProgress(ILogger logger, string work, long @checked, long changed, string estimate);

    [LoggerMessage(11, LogLevel.Information, "{Work} is complete: {Checked} checked, {Changed} written.")]
    private static partial void LogComplete(ILogger logger, string work, long @checked, long changed);
}
