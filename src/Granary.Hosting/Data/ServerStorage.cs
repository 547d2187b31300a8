using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Grains.Hosting;
using Granary.Hosting.Configuration;
using Granary.Hosting.Membership;
using Granary.Log;
using Granary.Log.Segments;
using Granary.Mvcc.Keys;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Postgres;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Startup;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Snapshots;
using Granary.Storage.Stores.Memory;

namespace Granary.Hosting.Data;

/// <summary>
/// The replica and the log of this process, opened before anything else starts and closed after everything else has stopped. This is the only place that
/// chooses an engine.
/// </summary>
internal sealed partial class ServerStorage : IDisposable
{
    private readonly ServerOptions _options;
    private readonly ILoggerFactory _loggers;
    private readonly IMeterFactory _meters;
    private readonly CommitLogOptions _logOptions;

    // Closed in the reverse order of opening.
    private readonly Stack<IDisposable> _opened = new();
    private RoleLoop? _roles;
    private TemporarySpace _temporarySpace = new(Path.GetTempPath());

    private ServerStorage(ServerOptions options, ILoggerFactory loggers, IMeterFactory meters)
    {
        (_options, _loggers, _meters) = (options, loggers, meters);
        _logOptions = new CommitLogOptions
        {
            InitialRanges = RangeMap.SplitAt(options.InitialRangeSplits.Select(ByteString.CopyFromUtf8)),
            Metrics = new CommitLogMetrics(meters),
            SlowThreshold = options.WarningApplyDuration,
        };
    }

    public Replica Replica { get; private set; } = null!;

    public ICommitLog Log { get; private set; } = null!;

    /// <summary>The cluster's engine; null if this process has its own log.</summary>
    public IClusterEngine? Cluster { get; private set; }

    /// <summary>Secures the connections between members; null if they do not use TLS.</summary>
    public PeerTls? PeerTls { get; private set; }

    /// <summary>A human-readable description of the data's location.</summary>
    public string Place { get; private set; } = "memory";

    /// <param name="options">The server's settings.</param>
    /// <param name="loggers">The logger factory for all components.</param>
    /// <param name="meters">The source of the meters of replica and log.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    public static async Task<ServerStorage> Open(ServerOptions options, ILoggerFactory loggers, IMeterFactory meters, CancellationToken cancellationToken)
    {
        var storage = new ServerStorage(options, loggers, meters);
        try
        {
            if (options.Engine == Engine.Memory)
            {
                storage.OpenInMemory();
            }
            else
            {
                var directory = DataDirectory.Open(options.EffectiveDataDirectory);
                await (options.Engine switch
                {
                    Engine.Postgres => storage.OpenOnPostgres(directory, cancellationToken),
                    Engine.Raft => storage.OpenOnRaft(directory, cancellationToken),
                    _ => storage.OpenEmbedded(directory, cancellationToken),
                });
            }

            return storage;
        }
        catch (Exception exception)
        {
            storage.Dispose();
            if (exception is EngineFailedException failed)
            {
                throw new SettingsException(Describe(failed, options));
            }

            throw;
        }
    }

    /// <summary>The message for an engine that cannot be used.</summary>
    public static string Describe(EngineFailedException exception, ServerOptions options) => $"--engine={options.Engine.ToString().ToLowerInvariant()}: {exception.Message}";

    /// <summary>Registers the storage for the grains and the services.</summary>
    public void AddTo(IServiceCollection services)
    {
        services.AddSingleton(_temporarySpace);
        if (Cluster is RaftEngine raft)
        {
            services.AddSingleton(raft.Port);
        }

        _ = _roles is null ? services.AddGranaryStorage(Replica, Log) : services.AddGranaryStorage(Replica, _roles, Cluster!);
    }

    public void Dispose()
    {
        while (_opened.TryPop(out var opened))
        {
            opened.Dispose();
        }
    }

    [LoggerMessage(1, LogLevel.Information, "{Reason} The replica is rebuilt from the database.")]
    private static partial void LogTooOld(ILogger logger, string reason);

    private T Own<T>(T opened)
        where T : IDisposable
    {
        _opened.Push(opened);
        return opened;
    }

    private void OpenInMemory()
    {
        Replica = Own(new Replica(new MemoryStore(), meters: _meters));
        Log = Own(CommitLog.Open(new MemoryRecordLog(), Replica, _logOptions, _loggers.CreateLogger<CommitLog>()));
    }

    private static void RefusePostgresMember(DataDirectory directory)
    {
        if (directory.SharesLog)
        {
            throw new SettingsException(
                $"{directory.Path} holds a member's copy of a store whose log is in PostgreSQL: serve it with --engine=postgres, " +
                "or copy it by `granary import --from ITS_ADDRESS --data-dir NEW`, and start here with NEW");
        }
    }

    private async Task OpenEmbedded(DataDirectory directory, CancellationToken cancellationToken)
    {
        var (disk, records) = await ReplayOwnLog(directory, cancellationToken);
        Log = Own(CommitLog.Open(records, Replica, _logOptions with { Capacity = disk.Capacity }, _loggers.CreateLogger<CommitLog>()));
        (Place, _temporarySpace) = (directory.Path, disk.TemporarySpace);
    }

    private async Task<(DiskReplica Disk, SegmentLog Records)> ReplayOwnLog(DataDirectory directory, CancellationToken cancellationToken)
    {
        RefusePostgresMember(directory);
        var disk = Own(new DiskReplica(_options, directory, _loggers));
        disk.LockAndMigrate(cancellationToken);
        if (directory.Raft.Exists)
        {
            throw new SettingsException($"{directory.Path} has just become the data directory of a Raft member: start again");
        }

        disk.OpenStore();
        Replica = disk.OpenReplica(_meters, cancellationToken);
        var replay = new RecordReplay(Replica);
        var records = Own(SegmentLog.Open(LogSizes.For(directory.Log, _options.MaxRequestBytes), replay.AppliedIndex, replay.Apply, _loggers.CreateLogger<SegmentLog>()));
        replay.Publish();
        await disk.Verified;
        return (disk, records);
    }

    private async Task OpenOnRaft(DataDirectory directory, CancellationToken cancellationToken)
    {
        RefusePostgresMember(directory);
        if (directory.Raft.IsOfWitness)
        {
            throw new SettingsException($"{directory.Path} belongs to a witness: set --witness. To give this member a replica, remove it and add it again with an empty data directory");
        }

        if (directory.HasLog && !directory.Raft.Exists)
        {
            await GrowIntoCluster(directory, cancellationToken);
        }

        var disk = Own(new DiskReplica(_options, directory, _loggers));
        disk.LockAndMigrate(cancellationToken);
        if (directory.HasLog)
        {
            Directory.Delete(directory.Log, recursive: true);
        }

        PeerTls = PeerTls.Of(_options, _loggers);
        var store = disk.OpenStore();
        var engine = Own(await RaftEngine.Start(RaftSettings.ForEngine(_options, directory.Raft, PeerTls), store, _loggers, cancellationToken));
        engine.Observe(_meters);
        engine.Seed(store, fromScratch: false, cancellationToken);

        // The engine flushes the replica itself, in every role.
        await Follow(engine, disk, _logOptions with { InitialClusterId = engine.ClusterId, MaxReplayBytes = long.MaxValue }, cancellationToken);
        (Log, Place, _temporarySpace) = (_roles!.Log, $"{directory.Path}, member {engine.MemberId:x} of {engine.Place}", disk.TemporarySpace);
    }

    // The Raft directory appears only when the store has all records, and the embedded log is deleted only after that.
    private async Task GrowIntoCluster(DataDirectory directory, CancellationToken cancellationToken)
    {
        if (_options.Raft.NamesSeveralMembers && !directory.Raft.HasAddedMember)
        {
            throw new SettingsException(
                $"{directory.Path} holds the data of a single server, which the other members in --initial-cluster do not have. " +
                "Start it without that flag and add them with `etcdctl member add`, or restore a snapshot of it on every member");
        }

        await ReplayOwnLog(directory, cancellationToken);
        Replica.Flush();
        if (Replica.State.ClusterId == 0)
        {
            // The server was killed during its first start, before it had written anything.
            Dispose();
            return;
        }

        await Founding.Grow(RaftSettings.ForEngine(_options, directory.Raft, tls: null), Replica.State);
        Dispose();
    }

    private async Task Follow(IClusterEngine engine, DiskReplica disk, CommitLogOptions logOptions, CancellationToken cancellationToken)
    {
        Cluster = engine;
        PeerTls?.Engine = engine;
        Replica = disk.OpenReplica(_meters, cancellationToken);
        await disk.Verified;
        _roles = Own(new RoleLoop(engine, Replica, _options.Times, logOptions with { Capacity = disk.Capacity }, _loggers));
        engine.ReplicaSource.CatchUp(_roles.Follower, cancellationToken);
    }

    private async Task OpenOnPostgres(DataDirectory directory, CancellationToken cancellationToken)
    {
        if (directory.HasLog || directory.Raft.Exists)
        {
            throw new SettingsException(
                $"{directory.Path} holds a store of the {(directory.Raft.Exists ? "raft" : "embedded")} engine: serve it with that, copy it by `granary import --from ITS_ADDRESS --data-dir NEW`, and start here with NEW");
        }

        for (var fromScratch = false; ; fromScratch = true)
        {
            try
            {
                await CatchUp(directory, fromScratch, cancellationToken);
                return;
            }
            catch (ReplicaTooOldException exception)
            {
                // The other members keep writing, and may have created another snapshot by the time this one has loaded the newest.
                Dispose();
                LogTooOld(_loggers.CreateLogger<ServerStorage>(), exception.Message);
            }
        }
    }

    private async Task CatchUp(DataDirectory directory, bool fromScratch, CancellationToken cancellationToken)
    {
        var disk = Own(new DiskReplica(_options, directory, _loggers));
        disk.LockAndMigrate(cancellationToken);
        PeerTls = PeerTls.Of(_options, _loggers);
        var engine = Own(new PostgresEngine(_options.Postgres, _options.Times, _loggers, cancellationToken));
        engine.ReplicaSource.Seed(disk.OpenStore(), fromScratch, cancellationToken);
        directory.MarkSharedLog();
        await Follow(engine, disk, _logOptions, cancellationToken);
        RemovedMember.Refuse(directory, _options, await engine.WhenAvailable(engine.Members.List, _loggers.CreateLogger<ServerStorage>(), cancellationToken));
        (Log, Place, _temporarySpace) = (_roles!.Log, $"{engine.Place}, replica in {directory.Path}", disk.TemporarySpace);
    }
}
