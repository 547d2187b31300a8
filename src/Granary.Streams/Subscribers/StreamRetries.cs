using Granary.Replication;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The delay before a failed delivery is retried. A delivery is never abandoned.</summary>
internal static partial class StreamRetries
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(5));

    /// <summary>Logs a failure, less often the more there have been, and waits. Returns early if the token is canceled.</summary>
    public static async Task Wait(
        ILogger logger, Exception? failure, int attempts, StreamId stream, string subscriber, CancellationToken cancellationToken)
    {
        if (failure is not null && int.IsPow2(attempts) && !cancellationToken.IsCancellationRequested)
        {
            LogFailed(logger, failure, stream, subscriber, attempts);
        }

        await Task.Delay(Delays.After(attempts), cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot deliver stream {Stream} to {Subscriber} (attempt {Attempts}); retrying until it succeeds.")]
    private static partial void LogFailed(ILogger logger, Exception exception, StreamId stream, string subscriber, int attempts);
}
