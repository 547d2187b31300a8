using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Logs up to ten failed deliveries per second, because a lost gateway fails all subscriptions of a client together.</summary>
internal sealed partial class ClientFailureLog(ILogger logger, TimeProvider time)
{
    private const int MessagesPerPeriod = 10;

    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private long _periodStart = time.GetTimestamp();
    private long _failuresInPeriod;

    public void Report(Exception failure, StreamId stream, int attempts)
    {
        var suppressed = 0L;
        lock (_gate)
        {
            if (time.GetElapsedTime(_periodStart) >= Period)
            {
                suppressed = _failuresInPeriod - MessagesPerPeriod;
                _periodStart = time.GetTimestamp();
                _failuresInPeriod = 0;
            }

            if (++_failuresInPeriod > MessagesPerPeriod)
            {
                return;
            }
        }

        var suffix = suppressed > 0 ? $" ({suppressed} similar messages were suppressed)" : "";
        LogFailed(logger, failure, stream, attempts, suffix);
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot deliver stream {Stream} to this client (attempt {Attempts}); retrying.{Suppressed}")]
    private static partial void LogFailed(ILogger logger, Exception exception, StreamId stream, int attempts, string suppressed);
}
