using Granary.Backup.Restoring;
using Granary.Hosting.Lifetime;
using Granary.Platform;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Engines;

/// <summary>Refuses a single server's data directory that lacks writes which its own backup has.</summary>
/// <remarks>
/// Only committed records are uploaded, so such a directory is a copy or a volume from an earlier time. A member of a cluster needs no
/// check, because the others bring it up to date. A backup that cannot be read does not keep a healthy server from starting.
/// </remarks>
internal static partial class OutdatedDisk
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <exception cref="SettingsException">The backup is ahead of the replica.</exception>
    public static async Task Check(ServerContext server, Replica replica, string directory, CancellationToken cancellationToken)
    {
        var state = replica.State;
        if (server.Options.Backup.Url is not { } url || state.ClusterId == 0)
        {
            return;
        }

        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(Timeout);
        var expired = deadline.Token;
        try
        {
            if (await OwnThread.Run(ReadRevision).WaitAsync(expired) is { } revision && revision > state.Revision)
            {
                throw new SettingsException(
                    $"{directory} is at revision {state.Revision}, but its backup in {url} has reached {revision}, so it is an older " +
                    "copy. Use the current directory, or move this one away and set --restore-to to latest. If the older data is " +
                    "intended, set --backup-url to an empty location");
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            LogUnchecked(server.Diagnostics.Loggers.CreateLogger(typeof(OutdatedDisk)), $"{url}", exception.Message);
        }

        long? ReadRevision()
        {
            using var reader = new BackupReader(url, keys: []);
            return reader.LastUploadOf(state.ClusterId, expired)?.Revision;
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot check whether the backup in {Url} is newer than the data directory: {Reason}")]
    private static partial void LogUnchecked(ILogger logger, string url, string reason);
}
