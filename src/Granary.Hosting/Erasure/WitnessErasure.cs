using Granary.Replication.Engines;
using Granary.Storage.Replicas.Records;

namespace Granary.Hosting.Erasure;

/// <summary>Erases the log of a witness periodically. It takes no requests, so no operator could defragment it.</summary>
/// <remarks>It has no store to rewrite, so it needs no schedule: it also erases after each start.</remarks>
internal static partial class WitnessErasure
{
    private static readonly TimeSpan DefaultInterval = TimeSpan.FromHours(12);

    // After the start, and after a failure.
    private static readonly TimeSpan ShortPause = TimeSpan.FromMinutes(5);

    /// <summary>Runs until the token is canceled.</summary>
    /// <param name="log">The witness's log.</param>
    /// <param name="interval">The time between two erasures; zero for the default.</param>
    /// <param name="time">The clock.</param>
    /// <param name="logger">Logs the first of consecutive failures.</param>
    /// <param name="stopping">A token that ends the loop.</param>
    public static async Task Run(ILogErasure log, TimeSpan interval, TimeProvider time, ILogger logger, CancellationToken stopping)
    {
        interval = interval > TimeSpan.Zero ? interval : DefaultInterval;
        var shortPause = interval < ShortPause ? interval : ShortPause;
        var hasFailed = false;
        for (var pause = shortPause; ; pause = hasFailed ? shortPause : interval)
        {
            await Task.Delay(pause, time, stopping);
            try
            {
                await log.Erase(ReplicaState.Initial, stopping);
                hasFailed = false;
            }
            catch (IOException exception)
            {
                if (!hasFailed)
                {
                    LogFailed(logger, exception.Message);
                }

                hasFailed = true;
            }
        }
    }

    [LoggerMessage(11, LogLevel.Warning, "Deleted data remains in the witness's log until a retry succeeds: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);
}
