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

    /// <summary>For a step that writes. A rate limit passes, and a stored alarm is disarmed shortly after the start.</summary>
    public static bool IsOutageOrShortage(GranaryException failure) =>
        IsOutage(failure) || failure.StatusCode == StatusCode.ResourceExhausted;

    /// <summary>Repeats an idempotent step after each failure that may pass, until the start is canceled.</summary>
    public static Task<T> Run<T>(
        Func<Task<T>> step, Predicate<GranaryException> mayPass, ILogger logger, CancellationToken cancellationToken) =>
        Run(step, mayPass, TimeSpan.MaxValue, logger, cancellationToken);

    /// <summary>Repeats an idempotent step after each failure that may pass, until the time is up.</summary>
    public static Task Run(
        Func<Task> step, Predicate<GranaryException> mayPass, TimeSpan retryTime, ILogger logger, CancellationToken cancellationToken)
    {
        return Run(Attempt, mayPass, retryTime, logger, cancellationToken);

        async Task<bool> Attempt()
        {
            await step();
            return true;
        }
    }

    public static Task<T> Run<T>(
        Func<Task<T>> step, Predicate<GranaryException> mayPass, TimeSpan retryTime, ILogger logger, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        return Delays.Retry<T, GranaryException>(step, IsRetried, TimeProvider.System, cancellationToken);

        bool IsRetried(GranaryException failure)
        {
            if (!mayPass(failure) || Stopwatch.GetElapsedTime(start) >= retryTime)
            {
                return false;
            }

            LogWaiting(logger, failure.Message);
            return true;
        }
    }

    [LoggerMessage(7, LogLevel.Warning, "The silo waits for its store: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);
}
