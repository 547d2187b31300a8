using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Engines;

/// <summary>Retries for the steps of a start, which wait for the engine indefinitely.</summary>
public static class EngineRetries
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromMilliseconds(100));

    /// <summary>Runs idempotent work, and retries it while the engine is unavailable.</summary>
    /// <exception cref="EngineFailedException">The engine cannot be used.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static Task<T> WhenAvailable<T>(
        this IClusterEngine engine, Func<Task<T>> work, ILogger logger, CancellationToken cancellationToken)
    {
        var retries = new RetryLog(engine.Location, logger);
        return Delays.Retry<T, EngineUnavailableException>(work, Report, TimeProvider.System, cancellationToken);

        bool Report(Exception exception)
        {
            retries.Failed(exception.Message);
            return true;
        }
    }
}
