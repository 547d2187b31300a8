using Google.Protobuf;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Mvcc.Keys;
using Granary.Replication.Commits;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Everything in one server's start that depends on its engine. The methods are called once, in the order of this file.</summary>
internal abstract class EngineModule(ServerContext server)
{
    private readonly TaskCompletionSource<string> _never = new();

    /// <summary>Completes with the reason when the engine, which has been opened, can no longer be used.</summary>
    public virtual Task<string> Failed => _never.Task;

    protected ServerContext Server => server;

    protected ServerOptions Options => server.Options;

    protected ILoggerFactory Loggers => server.Diagnostics.Loggers;

    protected CommitLogOptions LogOptions { get; } = new()
    {
        InitialRanges = RangeMap.SplitAt(server.Options.InitialRangeSplits.Select(ByteString.CopyFromUtf8)),
        Metrics = new CommitLogMetrics(server.Diagnostics.Meters),
        SlowThreshold = server.Options.WarningApplyDuration,
    };

    /// <summary>As in etcd, a member's data directory takes precedence over the flags of the first start.</summary>
    /// <exception cref="SettingsException">The peer settings cannot be used.</exception>
    public static ServerOptions ByDirectory(ServerOptions options)
    {
        var raft = DataDirectory.RaftIn(options.EffectiveDataDirectory);
        return options.Engine == Engine.Embedded && (raft.Exists || raft.HasAddedMember) ? EngineChoice.AsRaft(options) : options;
    }

    public static EngineModule For(ServerContext server) => server.Options.Engine switch
    {
        Engine.Memory => new MemoryModule(server),
        Engine.Postgres => new PostgresModule(server),
        Engine.Raft => new RaftModule(server, new SiloPort()),
        _ => new EmbeddedModule(server),
    };

    /// <summary>Returns the endpoint for other members, which is free; null if there are none.</summary>
    public virtual Task<PeerEndpoint?> ReservePeerEndpoint(CancellationToken cancellationToken) => Task.FromResult<PeerEndpoint?>(null);

    /// <summary>Sets the silo's endpoints and membership. It runs concurrently with <see cref="OpenStorage"/>.</summary>
    public abstract void ConfigureSilo(ISiloBuilder silo, PeerEndpoint? peer, GatewayPort? gateway);

    public abstract Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken);

    /// <summary>Registers the open storage for the grains and the services.</summary>
    public abstract Task AddStorage(IServiceCollection services, ServerStorage storage, CancellationToken cancellationToken);

    /// <summary>Returns the directory for a self-signed certificate.</summary>
    public virtual string CertificateDirectory() => DataDirectory.CertificatesIn(Options.EffectiveDataDirectory);

    /// <summary>Returns the failure that makes the server exit, given that of its silo.</summary>
    public virtual Task<string> FatalFailure(Task<string> siloFailed) => siloFailed;

    protected DiskReplica LockReplica(ResourceStack resources, DataDirectory directory, CancellationToken cancellationToken)
    {
        var disk = resources.Add(new DiskReplica(Options, directory, Loggers));
        disk.LockAndMigrate(cancellationToken);
        return disk;
    }
}
