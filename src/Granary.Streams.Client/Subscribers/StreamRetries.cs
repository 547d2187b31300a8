using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The delay before a failed delivery is retried.</summary>
internal sealed partial class StreamRetries(ILogger logger)
{
    private const int MaxSummaryLength = 500;

    public static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(5));

    private readonly MessageThrottle _throttle = new(TimeProvider.System);

    /// <summary>Returns the type and the start of the message of a failure, for a subscription's status.</summary>
    public static string Summarize(Exception failure)
    {
        var text = $"{failure.GetType().Name}: {failure.Message}";
        return text.Length <= MaxSummaryLength ? text : $"{text[..MaxSummaryLength]}...";
    }

    /// <summary>Logs a failure and waits. Returns early if the token is canceled.</summary>
    public async Task Wait(Exception? failure, int attempts, StreamId stream, string subscriber, CancellationToken cancellationToken)
    {
        if (failure is not null && !cancellationToken.IsCancellationRequested)
        {
            Log(failure, attempts, stream, subscriber);
        }

        await Task.Delay(Delays.After(attempts), cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Log(Exception failure, int attempts, StreamId stream, string subscriber)
    {
        if (_throttle.TryPass(out var suppressed))
        {
            LogFailed(logger, failure, stream, subscriber, attempts, suppressed);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Cannot deliver stream {Stream} to {Subscriber} (attempt {Attempts}); retrying.{Suppressed}")]
    private static partial void LogFailed(
        ILogger logger, Exception exception, StreamId stream, string subscriber, int attempts, string suppressed);
}
