using Granary.Replication;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The delay before a failed delivery is retried. A delivery is never abandoned.</summary>
internal sealed partial class StreamRetries(ILogger logger)
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(5));

    private readonly MessageThrottle _throttle = new(TimeProvider.System);

    /// <summary>Logs a failure and waits. Returns early if the token is canceled.</summary>
    public async Task Wait(Exception? failure, int attempts, StreamId stream, string subscriber, CancellationToken cancellationToken)
    {
        if (failure is not null && !cancellationToken.IsCancellationRequested && _throttle.TryPass(out var suppressed))
        {
            LogFailed(logger, failure, stream, subscriber, attempts, suppressed);
        }

        await Task.Delay(Delays.After(attempts), cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Cannot deliver stream {Stream} to {Subscriber} (attempt {Attempts}); retrying until it succeeds.{Suppressed}")]
    private static partial void LogFailed(
        ILogger logger, Exception exception, StreamId stream, string subscriber, int attempts, string suppressed);
}
