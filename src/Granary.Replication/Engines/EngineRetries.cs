using Microsoft.Extensions.Logging;

namespace Granary.Replication.Engines;

/// <summary>Retries for the steps of a start, which wait for the engine indefinitely.</summary>
public static class EngineRetries
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Runs idempotent work, and retries it while the engine is unavailable.</summary>
    /// <exception cref="EngineFailedException">The engine cannot be used.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static async Task<T> WhenAvailable<T>(this IClusterEngine engine, Func<Task<T>> work, ILogger logger, CancellationToken cancellationToken)
    {
        var retries = new RetryLog(engine.Location, logger);
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await work();
            }
            catch (EngineUnavailableException exception)
            {
                retries.Failed(exception.Message);
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }
}
