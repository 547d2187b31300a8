using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Engines;

/// <summary>Logs the failures of one retry loop: the first immediately, then one every five seconds.</summary>
/// <param name="place">The engine's <see cref="IClusterEngine.Location"/>.</param>
/// <param name="logger">The logger.</param>
public sealed partial class RetryLog(string place, ILogger logger)
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System, TimeSpan.FromSeconds(5));

    public void Failed(string reason)
    {
        if (_throttle.TryPass())
        {
            LogRetry(logger, place, reason);
        }
    }

    [LoggerMessage(22, LogLevel.Warning, "A request to {Place} failed and will be retried: {Reason}")]
    private static partial void LogRetry(ILogger logger, string place, string reason);
}
