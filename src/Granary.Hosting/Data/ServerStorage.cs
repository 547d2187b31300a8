using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Hosting.Configuration;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Log;
using Granary.Log.Segments;
using Granary.Mvcc.Keys;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Migrations;
using Granary.Replication.Postgres;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Snapshots;
using Granary.Storage.Stores.Lagging;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Data;

/// <summary>The replica and the log of this process, opened before anything else starts and closed after everything else has stopped.</summary>
internal sealed partial class ServerStorage : IDisposable
{
    private const long MinRecordBytes = 48 << 20;
    private const long MinSegmentBytes = 64 << 20;
    private const long MaxSegmentBytes = 1 << 30;
    private const long FirstSegmentBytes = 4 << 20;

    // The minimum space in a segment beyond its largest record.
    private const long SegmentReserveBytes = 16 << 20;

    // A store up to this size is verified before it is served, which takes about a second. In a larger store, a damaged block is found when it is read.
    private const long VerifiedAtStartBytes = 1L << 30;

    // Keeps a second process out for as long as this one lives; null in memory.
    private readonly DirectoryLock? _lock;

    private ServerStorage(
        Replica replica, ICommitLog log, string place, TemporarySpace temporarySpace, DirectoryLock? directoryLock = null, PostgresDatabase? database = null)
    {
        _lock = directoryLock;
        Database = database;
        Replica = replica;
        Log = log;
        Place = place;
        TemporarySpace = temporarySpace;
    }

    public Replica Replica { get; }

    public ICommitLog Log { get; }

    /// <summary>The database that the log is in; null where it is this process's alone.</summary>
    public PostgresDatabase? Database { get; }

    /// <summary>A human-readable description of the data's location.</summary>
    public string Place { get; }

    /// <summary>The location for temporary files, which may not use disk space that writes need.</summary>
    public TemporarySpace TemporarySpace { get; }

    /// <summary>The log's settings, sized so that every accepted request fits in a segment.</summary>
    internal static SegmentLogOptions LogOptions(string directory, int maxRequestBytes)
    {
        // A record has more of each change than its request: revisions, versions, leases.
        var record = Math.Clamp(maxRequestBytes + (maxRequestBytes / 2L), MinRecordBytes, MaxSegmentBytes - SegmentReserveBytes);
        return new SegmentLogOptions
        {
            Directory = directory,
            MaxRecordBytes = (int)record,
            SegmentBytes = Math.Max(MinSegmentBytes, (record + SegmentReserveBytes) / SegmentReserveBytes * SegmentReserveBytes),
            FirstSegmentBytes = FirstSegmentBytes,
            MaxSpareSegments = 2,
        };
    }

    /// <param name="options">The server's settings.</param>
    /// <param name="loggers">The logger factory for all components.</param>
    /// <param name="meters">The source of the meters of replica and log.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    public static async Task<ServerStorage> Open(ServerOptions options, ILoggerFactory loggers, IMeterFactory meters, CancellationToken cancellationToken)
    {
        var logOptions = new CommitLogOptions
        {
            InitialRanges = RangeMap.SplitAt(options.InitialRangeSplits.Select(ByteString.CopyFromUtf8)),
            Metrics = new CommitLogMetrics(meters),
            SlowThreshold = options.WarningApplyDuration,
        };
        if (options.Engine == Engine.Memory)
        {
            var inMemory = new Replica(new MemoryStore(), meters: meters);
            return new ServerStorage(
                inMemory,
                CommitLog.Open(new MemoryRecordLog(), inMemory, logOptions, loggers.CreateLogger<CommitLog>()),
                "memory",
                new TemporarySpace(Path.GetTempPath()));
        }

        var directory = DataDirectory.Open(options.EffectiveDataDirectory);
        if (options.Engine == Engine.Embedded)
        {
            return await OpenOwn(options, directory, logOptions, loggers, meters, cancellationToken);
        }

        for (var fromScratch = false; ; fromScratch = true)
        {
            try
            {
                return await OpenShared(options, directory, fromScratch, logOptions, loggers, meters, cancellationToken);
            }
            catch (ReplicaTooOldException exception)
            {
                // The other members keep writing, and may have created another base snapshot by the time this one has loaded the newest.
                LogLagging(loggers.CreateLogger<ServerStorage>(), exception.Message);
            }
            catch (Exception exception) when (exception is PostgresUnusableException)
            {
                throw new SettingsException($"--engine=postgres: {exception.Message}");
            }
        }
    }

    /// <summary>A store and a log that are this process's alone.</summary>
    private static async Task<ServerStorage> OpenOwn(
        ServerOptions options, DataDirectory directory, CommitLogOptions logOptions, ILoggerFactory loggers, IMeterFactory meters, CancellationToken cancellationToken)
    {
        if (directory.SharesLog)
        {
            throw new SettingsException(
                $"{directory.Path} holds a member's copy of a store whose log is in PostgreSQL: serve it with --engine=postgres, " +
                "or copy it by `granary import --from ITS_ADDRESS --data-dir NEW`, and start here with NEW");
        }

        DirectoryLock? held = null;
        RocksStore? store = null;
        Replica? replica = null;
        SegmentLog? records = null;
        var verification = Task.CompletedTask;
        try
        {
            held = DirectoryLock.Take(directory.Path);
            Migrate(options, directory, loggers, cancellationToken);
            store = new RocksStore(StoreOptions(options, directory));
            (replica, var space) = ReplicaOn(store, options, directory, loggers, meters);
            verification = Verify(store, cancellationToken);
            var replay = new RecordReplay(replica);
            records = SegmentLog.Open(
                LogOptions(directory.Log, options.MaxRequestBytes), replay.AppliedIndex, replay.Apply, loggers.CreateLogger<SegmentLog>());
            replay.Publish();
            await verification;
            return new ServerStorage(
                replica,
                CommitLog.Open(records, replica, logOptions with { Room = space.Room }, loggers.CreateLogger<CommitLog>()),
                directory.Path,
                new TemporarySpace(directory.Path, space.HasSpaceForTemporary),
                held);
        }
        catch
        {
            // Exiting while the store is still being verified would crash the process in native code.
            await verification.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            records?.Dispose();
            replica?.Dispose();
            store?.Dispose();
            held?.Dispose();
            throw;
        }
    }

    private static void Migrate(ServerOptions options, DataDirectory directory, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        if (directory.NeedsMigration)
        {
            DataMigration.Run(directory.Migration with { MemoryBytes = options.StoreMemoryBytes }, loggers.CreateLogger<DataMigration>(), cancellationToken);
        }
    }

    /// <summary>Creates the replica that writes to a store, and the monitor of its disk space.</summary>
    private static (Replica Replica, DiskSpace Space) ReplicaOn(
        RocksStore store, ServerOptions options, DataDirectory directory, ILoggerFactory loggers, IMeterFactory meters)
    {
        var lagging = new LaggingStore(store, StoreOptions(options, directory).TableBytes);
        try
        {
            var space = new DiskSpace(directory.Path, lagging, TimeProvider.System, loggers.CreateLogger<DiskSpace>());
            var replica = new Replica(lagging, meters: meters) { HasSpaceForHistory = () => space.Room() != DiskCapacity.Compactions };
            lagging.OnDrained = replica.Refresh;
            return (replica, space);
        }
        catch
        {
            lagging.Dispose();
            throw;
        }
    }

    private static RocksStoreOptions StoreOptions(ServerOptions options, DataDirectory directory) =>
        new()
        {
            Directory = directory.Store,
            MemoryBytes = options.StoreMemoryBytes,

            // A new store has nothing to be verified first.
            CompactsImmediately = !RocksStore.IsIn(directory.Store),
        };

    /// <summary>Opens the local store and the shared log in the database, and catches up with that log.</summary>
    private static async Task<ServerStorage> OpenShared(
        ServerOptions options, DataDirectory directory, bool fromScratch, CommitLogOptions logOptions, ILoggerFactory loggers, IMeterFactory meters, CancellationToken cancellationToken)
    {
        if (directory.HasLog)
        {
            throw new SettingsException(
                $"{directory.Path} holds a store of the embedded engine: serve it with that, copy it by `granary import --from ITS_ADDRESS --data-dir NEW`, and start here with NEW");
        }

        var logger = loggers.CreateLogger<SharedLog>();
        DirectoryLock? held = null;
        RocksStore? store = null;
        Replica? replica = null;
        PostgresDatabase? database = null;
        var verification = Task.CompletedTask;
        try
        {
            held = DirectoryLock.Take(directory.Path);
            Migrate(options, directory, loggers, cancellationToken);
            database = PostgresStart.Open(options.Postgres, logger, cancellationToken);
            store = new RocksStore(StoreOptions(options, directory));
            PostgresStart.Seed(database, store, fromScratch, logger, cancellationToken);
            directory.MarkSharedLog();
            (replica, var space) = ReplicaOn(store, options, directory, loggers, meters);
            verification = Verify(store, cancellationToken);
            await verification;
            var stopping = new CancellationTokenSource();
            var follower = new Follower(replica, loggers.CreateLogger<Follower>(), stopping.Token);
            follower.Begin();
            PostgresStart.CatchUp(database, follower, logger, cancellationToken);
            RemovedMember.Refuse(directory, options, database.WhenReachable(session => PostgresMembers.Read(session, database), logger, cancellationToken));
            return new ServerStorage(
                replica,
                new SharedLog(database, options.Postgres, replica, follower, logOptions with { Room = space.Room }, loggers, stopping),
                $"{database.Place}, replica in {directory.Path}",
                new TemporarySpace(directory.Path, space.HasSpaceForTemporary),
                held,
                database);
        }
        catch
        {
            await verification.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            replica?.Dispose();
            store?.Dispose();
            database?.Dispose();
            held?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Verifies the store before RocksDB compactions start, so that a damaged store is not rewritten and one file can be repaired with the others unchanged.
    /// </summary>
    private static async Task Verify(RocksStore store, CancellationToken cancellationToken)
    {
        if (store.SizeBytes <= VerifiedAtStartBytes)
        {
            await Task.Run(store.Verify, cancellationToken);
        }

        store.BeginCompactions();
    }

    public void Dispose()
    {
        (Log as IDisposable)?.Dispose();
        Replica.Dispose();
        Database?.Dispose();
        _lock?.Dispose();
    }

    [LoggerMessage(1, LogLevel.Information, "{Reason} The replica is rebuilt from the database.")]
    private static partial void LogLagging(ILogger logger, string reason);
}
