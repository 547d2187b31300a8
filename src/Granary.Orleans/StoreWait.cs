using Granary.Client;
using Granary.Client.Connections;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans;

/// <summary>Lets a step of a silo's start wait for an unavailable store, as Orleans does for the membership table.</summary>
internal static partial class StoreWait
{
    private const string TooManyRequests = "etcdserver: too many requests";

    private static readonly RetryBackoff Backoff = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1));

    /// <summary>Repeats the step until it succeeds, fails for another reason, or the start is canceled.</summary>
    public static async Task Retry(Func<Task> step, ILogger logger, CancellationToken cancellationToken)
    {
        for (var delay = Backoff.First; ; delay = Backoff.Next(delay))
        {
            try
            {
                await step();
                return;
            }
            catch (GranaryException exception) when (IsRetried(exception))
            {
                LogWaiting(logger, exception.Message);
                await Task.Delay(delay, cancellationToken);
            }
        }
    }

    // A full store is included, because a stored alarm is disarmed shortly after the store's start.
    private static bool IsRetried(GranaryException failure) =>
        failure.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.ResourceExhausted
        || failure.Message == TooManyRequests;

    [LoggerMessage(20, LogLevel.Warning, "The silo waits for its store: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);
}
