using System.Globalization;
using System.Text;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Files;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Platform;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Engines;

/// <summary>Refuses a single server's data directory that lacks writes which its own backup has.</summary>
/// <remarks>
/// Only committed records are uploaded, so such a directory is a copy or a volume from an earlier time. A member of a cluster needs no
/// check, because the others bring it up to date. A backup that cannot be read does not keep a healthy server from starting. The check then
/// continues while it serves, and a file keeps its revision and time for later starts, whose own writes would hide the difference.
/// </remarks>
internal sealed partial class OutdatedDisk(ServerContext server, Replica replica, DataDirectory directory, BackupUrl url)
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly ILogger _logger = server.Diagnostics.Loggers.CreateLogger<OutdatedDisk>();
    private readonly string _file = Path.Combine(directory.Store, "unverified");
    private readonly ulong _clusterId = replica.State.ClusterId;

    /// <exception cref="SettingsException">The backup is ahead of the replica.</exception>
    public async Task Check(ResourceStack resources, CancellationToken cancellationToken)
    {
        if (_clusterId == 0)
        {
            return;
        }

        var start = ReadUnverified() ?? new Start(replica.State.Revision, Time: null);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(StartTimeout);
        try
        {
            if (await FindRefusal(start, ownLeader: 0, deadline.Token) is { } refusal)
            {
                throw new SettingsException(refusal);
            }
        }
        catch (Exception exception) when (IsUnreadable(exception))
        {
            cancellationToken.ThrowIfCancellationRequested();
            LogUnchecked(_logger, $"{url}", exception.Message);
            CheckWhileServing(resources, start with { Time = start.Time ?? DateTimeOffset.UtcNow });
        }
    }

    private static bool IsUnreadable(Exception exception) =>
        exception is IOException or UnauthorizedAccessException or OperationCanceledException;

    [LoggerMessage(1, LogLevel.Warning, "Cannot check yet whether the backup in {Url} is newer than the data directory: {Reason}")]
    private static partial void LogUnchecked(ILogger logger, string url, string reason);

    [LoggerMessage(2, LogLevel.Warning, "Cannot write {Path}, so a restart ends the comparison with the backup: {Reason}")]
    private static partial void LogNotStored(ILogger logger, string path, string reason);

    private void CheckWhileServing(ResourceStack resources, Start start)
    {
        try
        {
            var text = FormattableString.Invariant($"{start.Revision} {start.Time!.Value.ToUnixTimeMilliseconds()}");
            DurableFiles.Replace(_file, Encoding.UTF8.GetBytes(text));
        }
        catch (IOException exception)
        {
            // A server must start on a full disk.
            LogNotStored(_logger, _file, exception.Message);
        }

        var stopping = resources.Add(new CancellationTokenSource());
        var checking = Repeat(start, replica.State.LeaderId, stopping.Token);
        resources.DeferAsync(async () =>
        {
            await stopping.CancelAsync();
            await checking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        });
    }

    private async Task Repeat(Start start, ulong earlierLeader, CancellationToken stopping)
    {
        while (true)
        {
            await Task.Delay(RetryInterval, stopping);
            try
            {
                // The uploads of this process do not count, even if the clock has been set back.
                var leader = replica.State.LeaderId;
                if (await FindRefusal(start, leader == earlierLeader ? 0 : leader, stopping) is { } refusal)
                {
                    // The next start refuses the directory.
                    server.Restart.Request(refusal);
                }

                return;
            }
            catch (Exception exception) when (IsUnreadable(exception))
            {
                // The backup's own status reports the outage.
            }
        }
    }

    private async Task<string?> FindRefusal(Start start, ulong ownLeader, CancellationToken cancellationToken)
    {
        if (await OwnThread.Run(ReadRevision).WaitAsync(cancellationToken) is { } revision && revision > start.Revision)
        {
            return $"{directory.Path} has started at revision {start.Revision}, but its backup in {url} had reached {revision}, so it is " +
                "an older copy. Use the current directory, or move this one away and set --restore-to to latest. If the older data is " +
                "intended, set --backup-url to an empty location";
        }

        File.Delete(_file);
        return null;

        long? ReadRevision()
        {
            using var reader = new BackupReader(url, keys: []);
            return reader.LastUploadsOf(_clusterId, cancellationToken)
                .Where(upload => upload.LeaderId != ownLeader && (start.Time is null || upload.Time < start.Time))
                .MaxBy(static upload => upload.Time)?.Revision;
        }
    }

    private Start? ReadUnverified()
    {
        if (!File.Exists(_file) || File.ReadAllText(_file).Split(' ') is not [var revision, var time])
        {
            return null;
        }

        var culture = CultureInfo.InvariantCulture;
        return new Start(long.Parse(revision, culture), DateTimeOffset.FromUnixTimeMilliseconds(long.Parse(time, culture)));
    }

    // The time is null until the directory has served unchecked.
    private sealed record Start(long Revision, DateTimeOffset? Time);
}
