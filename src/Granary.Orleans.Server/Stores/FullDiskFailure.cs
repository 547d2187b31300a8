using Granary.Log.Segments;
using Granary.Replication.Commits;
using Granary.Settings;
using Granary.Storage.Stores;

namespace Granary.Orleans.Server.Stores;

/// <summary>The failure of a member that, as the leader, could not apply its log to a full disk.</summary>
/// <remarks>A plain server exits then. An application keeps running through the other members, and reopens its replica later.</remarks>
internal sealed partial class FullDiskFailure(string directory, string reason, ILogger logger)
{
    // The reserve, and space to flush what the start replays.
    private const long NeededBytes = 2 * SegmentLogOptions.ReservedDiskBytes;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    public bool HasSpace => DiskLogFiles.FreeBytes(directory) >= NeededBytes;

    /// <summary>Returns null if a server has failed for another reason, or has no other members. It must still be open.</summary>
    public static FullDiskFailure? Of(ServerRun run, string reason, ILogger logger)
    {
        var directory = run.Services.GetRequiredService<ServerOptions>().EffectiveDataDirectory;
        var members = run.Members.LastKnown;
        var isAmongOthers = members.Count > 1 && members.Any(member => member.Id == run.MemberId);
        var failure = new FullDiskFailure(directory, reason, logger);

        // The space may have been freed since the failure.
        var logFailure = run.Services.GetRequiredService<ICommitLog>().FailureCause;
        var isOfSpace = logFailure is not null && (StoreFullException.IsCauseOf(logFailure) || !failure.HasSpace);
        return isAmongOthers && isOfSpace ? failure : null;
    }

    public async Task WaitForSpace(CancellationToken cancellationToken)
    {
        LogWaiting(logger, NeededBytes >> 20, directory, reason);
        while (!HasSpace)
        {
            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    [LoggerMessage(25, LogLevel.Error, "This instance's replica stays closed until {Mebibytes} MiB are free in {Directory}: {Reason}")]
    private static partial void LogWaiting(ILogger logger, long mebibytes, string directory, string reason);
}
