using System.Globalization;
using System.IO.Enumeration;
using System.Text;
using Granary.Files;
using Granary.Log.Segments;
using Granary.Platform;
using Granary.Replication.Migrations;
using Granary.Replication.Raft.Log;
using Granary.Settings;
using Granary.Snapshots;
using Granary.Storage.Copies;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Data;

/// <summary>A server's files on disk: the log and the store, in one directory that only its owner can read.</summary>
internal sealed class DataDirectory
{
    // Marks a directory that is being created, from before its first file until after its last.
    private const string UnfinishedMark = "unfinished";

    private const string LogName = "log";
    private const string RaftName = "raft";
    private const string StoreName = "store";
    private const string NamedStoresName = "stores";
    private const string MigrationName = "migration";
    private const string RestoreName = "unfinished-restore";
    private const string CertificatesName = "certificates";
    // Marks the directory of a cluster member, whose log is in the shared database.
    private const string SharedLogMark = "shared-log";

    private const string DownloadName = "snapshot.db";
    private const string ProbeName = ".writable";

    // The entries that may exist at any time; any other is foreign. Those on the last line come from the file system, an NFS server, or a crash of a process
    // with this working directory.
    private static readonly string[] OwnPatterns =
    [
        LogName, RaftName, RaftName + ".*", StoreName, MigrationName, SharedLogMark, CertificatesName, DirectoryLock.FileName, UnfinishedMark, ProbeName, SnapshotExport.TemporaryFiles,
        NamedStoresName, RestoreName, GitIgnore.FileName,
        "lost+found", ".nfs*", "core", "core.*",
    ];

    private DataDirectory(string path) => Path = path;

    public string Path { get; }

    public string Log => System.IO.Path.Combine(Path, LogName);

    public string Store => System.IO.Path.Combine(Path, StoreName);

    public string Restore => RestoreIn(Path);

    public RaftDirectory Raft => RaftIn(Path);

    public MigrationOptions Migration => new(Store, Log, System.IO.Path.Combine(Path, MigrationName));

    /// <summary>Whether <see cref="Open"/> found data of an earlier release, or an interrupted migration.</summary>
    public bool NeedsMigration { get; private init; }

    /// <summary>Whether there is a log of the embedded engine.</summary>
    public bool HasLog => Directory.Exists(Log);

    /// <summary>Whether the log is not here, but in a database.</summary>
    public bool SharesLog => File.Exists(SharedLogFile);

    /// <summary>The ID with which this directory last joined a cluster, or null.</summary>
    public ulong? MemberId => SharesLog && ulong.TryParse(File.ReadAllText(SharedLogFile), NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var id) ? id : null;

    private string SharedLogFile => System.IO.Path.Combine(Path, SharedLogMark);

    /// <summary>Whether it has a store's content. A member that has waited at its first start leaves an empty store behind.</summary>
    public bool HasData(ServerOptions options)
    {
        if (HasLog || Raft.Exists || NeedsMigration)
        {
            return true;
        }

        if (!RocksStore.IsIn(Store))
        {
            return false;
        }

        using var store = new RocksStore(new RocksStoreOptions { Directory = Store, MemoryBytes = options.StoreMemoryBytes });
        return ReplicaCopy.Fingerprint(store) != 0;
    }

    /// <summary>Marks the directory as a member's, and records the member's ID once it is known.</summary>
    public void MarkSharedLog(ulong? memberId = null)
    {
        // A known ID is always written: after a failed flush, the file can be read although it is not on the disk. It has a fixed width, so
        // that it is replaced by one write and never truncated.
        using var file = PrivateFiles.Open(
            SharedLogFile, new FileStreamOptions { Mode = FileMode.OpenOrCreate, Access = FileAccess.Write });
        file.Write(Encoding.ASCII.GetBytes(memberId?.ToString("x16", CultureInfo.InvariantCulture) ?? ""));
        DurableFiles.Flush(file);
        DurableFiles.FlushDirectory(Path);
    }

    /// <exception cref="SettingsException">The directory's log is in a database.</exception>
    public void RefuseSharedLog()
    {
        if (SharesLog)
        {
            throw new SettingsException(
                $"{Path} holds a member's copy of a store whose log is in PostgreSQL: serve it with --engine=postgres, " +
                "or copy it by `granary import --from ITS_ADDRESS --data-dir NEW`, and start here with NEW");
        }
    }

    public static RaftDirectory RaftIn(string path) => new(System.IO.Path.Combine(System.IO.Path.GetFullPath(path), RaftName));

    /// <summary>The directory that has a data directory for each replica of a named store.</summary>
    public static string NamedStoresIn(string path) => System.IO.Path.Combine(System.IO.Path.GetFullPath(path), NamedStoresName);

    /// <summary>The folder that exists while the restore of <c>--restore-to</c> is unfinished.</summary>
    public static string RestoreIn(string path) => System.IO.Path.Combine(System.IO.Path.GetFullPath(path), RestoreName);

    /// <summary>The ages of the replica's revisions. In its folder, they are deleted with it, and earlier releases ignore them.</summary>
    public static string RevisionSamplesIn(string path) =>
        System.IO.Path.Combine(System.IO.Path.GetFullPath(path), StoreName, "revision-ages");

    /// <summary>When the replica was last defragmented automatically. It is in the replica's folder for the same reasons.</summary>
    public static string DefragmentationScheduleIn(string path) =>
        System.IO.Path.Combine(System.IO.Path.GetFullPath(path), StoreName, "defragmented");

    /// <summary>The directory of the server's self-signed certificates.</summary>
    public static string CertificatesIn(string path) => System.IO.Path.Combine(System.IO.Path.GetFullPath(path), CertificatesName);

    /// <summary>The directory of the server's self-signed peer certificate.</summary>
    public static string PeerCertificatesIn(string path) => System.IO.Path.Combine(CertificatesIn(path), "peer");

    /// <summary>The file that holds a download until it is loaded, in a directory that is being created.</summary>
    public string Download => System.IO.Path.Combine(Path, DownloadName);

    /// <exception cref="SettingsException">
    /// The directory cannot be created or written, contains files that are not Granary's, was left by an interrupted restore, or needs a
    /// migration while the upgrade is held. Nothing in it was changed.
    /// </exception>
    /// <exception cref="UnsupportedFormatException">A newer release or an unreleased build wrote it. Nothing in it was touched.</exception>
    /// <exception cref="LogInUseException">Another process is using it.</exception>
    public static DataDirectory Open(ServerOptions options)
    {
        // The format is checked first: the files of a newer release must be neither written to nor reported as foreign.
        var existing = Existing(options.EffectiveDataDirectory);
        var needsMigration = existing.InspectFormat();
        if (needsMigration && options.HoldsUpgrade)
        {
            throw new SettingsException(
                $"{existing.Path} needs a migration that cannot be undone, and --hold-upgrade is set: " +
                "copy the directory, and start without that flag");
        }

        // Earlier releases take a .gitignore for a foreign file, so a directory that may go back to one gets it only in a repository.
        var isHiddenFromGit = options is { HoldsUpgrade: false, Named: null }
            && (!Directory.Exists(existing.Path) || GitIgnore.IsInRepository(existing.Path));
        return new DataDirectory(Create(existing.Path, OwnPatterns, isHiddenFromGit).Path) { NeedsMigration = needsMigration };
    }

    /// <summary>A directory that is only read.</summary>
    /// <exception cref="SettingsException">The directory was left by an interrupted restore.</exception>
    public static DataDirectory Existing(string path)
    {
        RefuseUnfinished(path);
        return new DataDirectory(System.IO.Path.GetFullPath(path));
    }

    /// <summary>Creates a directory that cannot be opened until it is marked as finished.</summary>
    /// <exception cref="SettingsException">
    /// The directory cannot be created or written, or contains files that are not Granary's.
    /// </exception>
    public static DataDirectory BeginUnfinished(string path)
    {
        var directory = Create(System.IO.Path.GetFullPath(path), [.. OwnPatterns, DownloadName], isHiddenFromGit: true);
        PrivateFiles.WriteAllText(System.IO.Path.Combine(directory.Path, UnfinishedMark), "");
        DurableFiles.FlushDirectory(directory.Path);
        return directory;
    }

    private static void RefuseUnfinished(string path)
    {
        if (File.Exists(System.IO.Path.Combine(path, UnfinishedMark)))
        {
            throw new SettingsException($"{System.IO.Path.GetFullPath(path)} belongs to a restore or import that is running or was interrupted: remove it, or run that command again");
        }
    }

    public void MarkFinished() => File.Delete(System.IO.Path.Combine(Path, UnfinishedMark));

    /// <summary>Takes the lock without creating its file; null if there is no such file, in which case no process holds it.</summary>
    /// <exception cref="LogInUseException">Another process holds it.</exception>
    public DirectoryLock? LockForReading() => File.Exists(System.IO.Path.Combine(Path, DirectoryLock.FileName)) ? DirectoryLock.Take(Path) : null;

    private bool InspectFormat()
    {
        try
        {
            using var held = LockForReading();
            return DataMigration.IsRequired(Migration);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"the data directory {Path} cannot be used: {SystemErrors.OfFile(exception, Path)}");
        }
    }

    private static DataDirectory Create(string path, string[] ownPatterns, bool isHiddenFromGit)
    {
        // RocksDB opens files such as migration/new/OPTIONS-000007.dbtmp in it.
        const int MaxInnerLength = 59;
        var maxLength = SystemPaths.MaxNativeLength - MaxInnerLength;
        if (path.Length > maxLength)
        {
            throw new SettingsException($"the data directory {path} cannot be used: choose a path of at most {maxLength} characters");
        }

        try
        {
            if (File.Exists(path))
            {
                throw new SettingsException($"the data directory {path} cannot be used: it is a file");
            }

            if (Directory.Exists(path))
            {
                RejectForeignFiles(path, ownPatterns);
            }
            else
            {
                DurableFiles.CreateDirectory(path);
            }

            var probe = System.IO.Path.Combine(path, ProbeName);
            File.WriteAllBytes(probe, []);
            File.Delete(probe);
            if (isHiddenFromGit)
            {
                GitIgnore.AddTo(path);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"the data directory {path} cannot be used: {SystemErrors.OfFile(exception, path)}");
        }

        return new DataDirectory(path);
    }

    /// <summary>Rejects a directory with foreign files. The server would start empty next to them, as if all data had been lost.</summary>
    private static void RejectForeignFiles(string path, string[] ownPatterns)
    {
        var database = System.IO.Path.Combine(path, "member", "snap", "db");
        if (File.Exists(database))
        {
            throw new SettingsException(
                $"{path} holds the data of an etcd, which Granary cannot open in place. Migrate it into a new directory: " +
                $"`granary snapshot restore {database} --skip-hash-check --data-dir NEW` when that etcd was stopped by SIGTERM, " +
                "or `granary import --from HOST:PORT --data-dir NEW` while it runs; then `granary serve --data-dir NEW`");
        }

        var strangers = Directory.EnumerateFileSystemEntries(path)
            .Select(static entry => System.IO.Path.GetFileName(entry))
            .Where(name => !ownPatterns.Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, name, ignoreCase: false)))
            .Order(StringComparer.Ordinal)
            .ToList();
        if (strangers.Count > 0)
        {
            var others = strangers.Count == 1 ? "is" : $"and {strangers.Count - 1} more are";
            throw new SettingsException(
                $"the data directory {path} is not Granary's alone: {strangers[0]} in it {others} of something else. Choose another directory, or move those files");
        }
    }
}
