using Granary.Backup;
using Granary.Backup.Histories;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Files;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Log.Segments;
using Granary.Platform;
using Granary.Replication.Raft.Cluster;
using Granary.Settings;
using Granary.Snapshots;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Engines;

/// <summary>Fills an empty data directory from the backup before the engine opens it, if <c>--restore-to</c> is set.</summary>
/// <remarks>
/// The data directory is often a mount point, so the store is built in a folder of it, and renamed into place when it is complete. That
/// folder is deleted last. After a kill, it marks a restore that must start again or, if the store is in place, be finished.
/// </remarks>
internal sealed partial class RestoreAtStart(ServerContext server, PeerNetwork network, DataDirectory directory)
{
    private readonly ServerOptions _options = server.Options;
    private readonly ILogger _logger = server.Diagnostics.Loggers.CreateLogger<RestoreAtStart>();

    private RaftEngineOptions RaftOptions => RaftModule.SettingsOf(server, directory, network.LoadTls());

    /// <summary>Whether a server that has no data must not create an empty store.</summary>
    public static bool IsRequested(ServerOptions options) =>
        options is { Restore.Target: not null, Named: null, Raft: { IsJoining: false, IsReadReplica: false } };

    /// <exception cref="SettingsException">The backup cannot be restored. The directory is still empty.</exception>
    public static async Task Run(ServerContext server, PeerNetwork network, CancellationToken cancellationToken)
    {
        var options = server.Options;
        var isInterrupted = options.HasDataDirectory && Directory.Exists(DataDirectory.RestoreIn(options.EffectiveDataDirectory));
        if (IsRequested(options) || isInterrupted)
        {
            var directory = DataDirectory.Open(options);
            directory.RefuseSharedLog();
            using var held = DirectoryLock.Take(directory.Path);
            await new RestoreAtStart(server, network, directory).Run(cancellationToken);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The data directory is empty, so {Target} of {Url} is restored")]
    private static partial void LogStarted(ILogger logger, RestoreTarget target, string url);

    [LoggerMessage(2, LogLevel.Information, "Restoring: {Phase}, {Percent} %")]
    private static partial void LogProgress(ILogger logger, string phase, long percent);

    [LoggerMessage(3, LogLevel.Warning, "Restored {Point} from the backup.")]
    private static partial void LogRestored(ILogger logger, RestorePoint point);

    [LoggerMessage(4, LogLevel.Warning, "Restoring: {Warning}")]
    private static partial void LogDoubt(ILogger logger, string warning);

    [LoggerMessage(5, LogLevel.Information, "Nothing is restored, because there is data. {Setting} applies only to an empty disk.")]
    private static partial void LogIgnored(ILogger logger, string setting);

    // The messages of the backup name the options of its commands.
    private static string WithServerFlags(string message) => message
        .Replace("pass --to-revision", "set --restore-to to", StringComparison.Ordinal)
        .Replace("add --require-encryption", "use `granary backup restore` with --require-encryption", StringComparison.Ordinal)
        .Replace("--key-file", "--backup-key-file", StringComparison.Ordinal);

    private static void DeleteFolder(string path)
    {
        if (Directory.Exists(path))
        {
            Directory.Delete(path, recursive: true);
        }
    }

    private async Task Run(CancellationToken cancellationToken)
    {
        if (directory.HasData(_options))
        {
            await (Directory.Exists(directory.Restore) ? Finish() : Task.CompletedTask);
            if (IsRequested(_options))
            {
                LogIgnored(_logger, WithSettingNames("--restore-to"));
            }

            return;
        }

        if (_options.Restore.Target is not { } target)
        {
            throw new SettingsException(
                $"a restore into {directory.Path} was interrupted: set --restore-to again, or delete {directory.Restore} to start empty");
        }

        DeleteFolder(directory.Restore);
        var isOwnTurn = IsRequested(_options)
            && (_options.Engine != Engine.Raft || await ClusterRestore.IsOwnTurn(RaftOptions, _logger, cancellationToken));
        if (isOwnTurn)
        {
            await OwnThread.Run(() => Fill(target, cancellationToken));
            await Finish();
        }
    }

    private void Fill(RestoreTarget target, CancellationToken cancellationToken)
    {
        var url = (_options.Restore.Url ?? _options.Backup.Url)!;
        LogStarted(_logger, target, $"{url}");
        var unfinished = Path.Combine(directory.Restore, "store");
        RestoreResult result;
        try
        {
            using var reader = new BackupReader(url, _options.Backup.Key is { } key ? [key] : []);
            var histories = reader.List(cancellationToken).Histories;
            var history = Select(histories);
            RefuseBesideNewer(history, histories, url, cancellationToken);
            var known = reader.HighestRevision(cancellationToken);
            var restore = new BackupRestore(reader, history, target)
            {
                Raise = new RevisionRaise(DateTimeOffset.UtcNow) { Known = known, IsOfApplication = server.Outer is not null },
            };
            DeleteFolder(directory.Store);
            DurableFiles.CreateDirectory(directory.Restore);
            result = restore.Into(StoreOptions(unfinished), Path.Combine(directory.Restore, "base.db"), StartPhase, cancellationToken);
        }
        catch (BackupException exception)
        {
            DeleteFolder(directory.Restore);
            throw new SettingsException($"--restore-to: {WithServerFlags(exception.Message)}");
        }

        foreach (var warning in result.Warnings)
        {
            LogDoubt(_logger, warning);
        }

        DurableFiles.RenameDirectory(unfinished, directory.Store);
        LogRestored(_logger, result.Point);
    }

    private History Select(IReadOnlyList<History> histories)
    {
        var id = _options.Restore.History;
        var matching = histories.Where(history => history.HasIdThatStartsWith(id)).ToList();
        var problem = matching.Count == 0 ? $"the backup has no history {id}" : "the backup has several histories";
        return matching is [var only]
            ? only
            : throw new BackupException($"{problem}: set --restore-history to one of these IDs:{History.Describe(histories)}");
    }

    // The store that an earlier restore has created backs up to the server's own location, so settings that were left set are refused.
    private void RefuseBesideNewer(
        History selected, IReadOnlyList<History> histories, BackupUrl source, CancellationToken cancellationToken)
    {
        if (_options.Backup.Url is not { } own)
        {
            return;
        }

        using var reader = new BackupReader(own, keys: []);
        var leaders = reader.ListLeaders(cancellationToken);
        var isSource = leaders.Contains(selected.HeadLeaderId);
        var newer = histories.Where(history => EndOf(history) > EndOf(selected)).ToList();
        if (isSource ? newer.Count > 0 : leaders.Count > 0)
        {
            var remedy = isSource ? $"set --restore-history to its ID:{History.Describe(newer)}\n" : "remove --restore-url. ";
            throw new BackupException(
                $"{own} has {(isSource ? "a newer" : "another")} backup history, which may be that of an earlier restore. To restore it, " +
                $"{remedy}If the other data is intended, set --restore-url to {source}, and --backup-url to an empty location");
        }

        static DateTimeOffset? EndOf(History history) => history.Windows is [.., var last] ? last.Last.Time : null;
    }

    private async Task Finish()
    {
        if (_options.Engine == Engine.Raft && !directory.Raft.Exists && !directory.HasLog)
        {
            using var store = new RocksStore(StoreOptions(directory.Store));
            await ClusterRestore.Found(RaftOptions, store);
        }

        DeleteFolder(directory.Restore);
        DurableFiles.FlushDirectory(directory.Path);
    }

    private Action<long> StartPhase(string phase, long total)
    {
        var throttle = new MessageThrottle(TimeProvider.System, TimeSpan.FromSeconds(5));
        var done = 0L;
        return amount =>
        {
            var percent = 100 * Interlocked.Add(ref done, amount) / Math.Max(1, total);
            if (throttle.TryPass())
            {
                LogProgress(_logger, phase, Math.Min(percent, 100));
            }
        };
    }

    private RocksStoreOptions StoreOptions(string path) => new() { Directory = path, MemoryBytes = _options.StoreMemoryBytes };

    private string WithSettingNames(string message) => server.Outer?.WithSettingNames(message) ?? message;
}
