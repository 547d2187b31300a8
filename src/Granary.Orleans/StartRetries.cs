using System.Diagnostics;
using Granary.Client;
using Granary.Client.Connections;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans;

/// <summary>Lets a step of a silo's start wait for the store, as Orleans waits for the membership table.</summary>
internal static partial class StartRetries
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1));

    public static bool IsOutage(GranaryException failure) => failure.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded;

    /// <summary>Repeats an idempotent step while the store is unavailable or full, by default until the start is canceled.</summary>
    /// <remarks>A rate limit passes, and a stored alarm is disarmed shortly after the start.</remarks>
    public static async Task Run(
        Func<Task> step, ILogger logger, TimeSpan? retryTime, CancellationToken cancellationToken, bool waitsForRoom = true)
    {
        var start = Stopwatch.GetTimestamp();
        for (var failures = 1; ; failures++)
        {
            try
            {
                await step();
                return;
            }
            catch (GranaryException failure) when (MayPass(failure) && Stopwatch.GetElapsedTime(start) < (retryTime ?? TimeSpan.MaxValue))
            {
                LogWaiting(logger, failure.Message);
                await Task.Delay(Delays.After(failures), cancellationToken);
            }
        }

        bool MayPass(GranaryException failure) => IsOutage(failure) || (waitsForRoom && failure.StatusCode == StatusCode.ResourceExhausted);
    }

    [LoggerMessage(7, LogLevel.Warning, "The silo waits for its store: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);
}
