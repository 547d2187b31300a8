using Granary.Backup;
using Granary.Backup.Histories;
using Granary.Backup.Restoring;
using Granary.Protos.Admin;
using Granary.Server.Commands;

namespace Granary.Server.Backups;

/// <summary>Waits for a point that a running store has, but has not uploaded yet, as is usual right after an accident.</summary>
/// <param name="server">The store.</param>
/// <param name="storeRevision">Its current revision.</param>
/// <param name="target">The point.</param>
internal sealed class PendingUpload(RemoteServer server, long storeRevision, RestoreTarget target)
{
    private const double GraceSeconds = 5;
    private const double LongestWaitSeconds = 60;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Returns the history once the point is no longer pending.</summary>
    /// <param name="select">Lists the backup and selects the history, given the ID of the store's current term.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="BackupException">The point was not uploaded in time.</exception>
    public async Task<History> Wait(Func<ulong, History> select, CancellationToken cancellationToken)
    {
        var status = await StatusReport.BackupOf(server, cancellationToken);
        if (status is null || !IsPending(status))
        {
            return select(status?.TermId ?? 0);
        }

        try
        {
            // The status may be outdated, or describe another location or history.
            if (select(status.TermId) is { Windows: [.., { Last: var last }] } history
                && (last.Revision >= target.Revision || last.Time > target.Time))
            {
                return history;
            }
        }
        catch (BackupException) when (status.Revision == 0 || status.Errors.Count > 0)
        {
            // The first upload is pending too, or the location is unavailable.
        }

        var seconds = Math.Ceiling(Math.Min(status.IntervalSeconds + GraceSeconds, LongestWaitSeconds));
        Console.Error.WriteLine($"granary: {target} is not in the backup yet; waiting up to {seconds} s for its upload");
        var start = TimeProvider.System.GetTimestamp();
        while (IsPending(status))
        {
            if (TimeProvider.System.GetElapsedTime(start).TotalSeconds > seconds)
            {
                throw new BackupException(
                    $"the upload of {target} is still pending: "
                    + $"the backup lacks the writes of the last {Math.Ceiling(status.LagSeconds)} s. "
                    + string.Concat(status.Errors.Select(static error => $"It {error}. "))
                    + "Nothing was changed. Run the same command again when `granary status` shows that the backup has caught up");
            }

            await Task.Delay(PollInterval, cancellationToken);
            status = await StatusReport.BackupOf(server, cancellationToken) ?? status;
        }

        return select(status.TermId);
    }

    private bool IsPending(BackupStatusResponse status) => target.Revision is { } revision
        ? status.Enabled && revision > status.Revision && revision <= storeRevision
        : status.LagSeconds > 0 && target.Time > TimeProvider.System.GetUtcNow().AddSeconds(-status.LagSeconds);
}
