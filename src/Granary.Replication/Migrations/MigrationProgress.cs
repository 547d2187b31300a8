using Microsoft.Extensions.Logging;

namespace Granary.Replication.Migrations;

/// <summary>Logs the phases of a migration and the progress within each. Every report is also a cancellation point.</summary>
internal sealed partial class MigrationProgress(ILogger logger, TimeProvider time, CancellationToken cancellationToken)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>Starts a phase.</summary>
    /// <returns>A callback for the number of entries processed since its last call.</returns>
    /// <exception cref="OperationCanceledException">The migration was canceled. The callback throws this too.</exception>
    public Action<long> Begin(string phase)
    {
        LogPhase(logger, phase);
        cancellationToken.ThrowIfCancellationRequested();
        var reportedAt = time.GetTimestamp();
        long total = 0;
        return entries =>
        {
            total += entries;
            if (time.GetElapsedTime(reportedAt) >= Interval)
            {
                reportedAt = time.GetTimestamp();
                LogProgress(logger, phase, total);
            }

            cancellationToken.ThrowIfCancellationRequested();
        };
    }

    [LoggerMessage(2, LogLevel.Information, "Migration: {Phase}.")]
    private static partial void LogPhase(ILogger logger, string phase);

    [LoggerMessage(3, LogLevel.Information, "Migration: {Phase}, {Entries} entries so far.")]
    private static partial void LogProgress(ILogger logger, string phase, long entries);
}
