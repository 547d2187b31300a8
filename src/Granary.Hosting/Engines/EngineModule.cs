using Google.Protobuf;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Mvcc.Keys;
using Granary.Replication.Commits;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Everything in a store's start that depends on its engine. The methods are called once, in the order of this file.</summary>
internal abstract class EngineModule(ServerContext server, PeerNetwork network)
{
    private readonly TaskCompletionSource<string> _never = new();

    /// <summary>Completes with the reason when the engine, which has been opened, can no longer be used.</summary>
    public virtual Task<string> Failed => _never.Task;

    /// <summary>Whether the server restarts, instead of exiting, when its silo has failed.</summary>
    public virtual bool RestartsFailedSilo => false;

    protected ServerContext Server => server;

    protected PeerNetwork Network => network;

    protected ServerOptions Options => server.Options;

    protected ILoggerFactory Loggers => server.Diagnostics.Loggers;

    protected CommitLogOptions LogOptions { get; } = new()
    {
        InitialRanges = RangeMap.SplitAt(server.Options.InitialRangeSplits.Select(ByteString.CopyFromUtf8)),
        Metrics = new CommitLogMetrics(server.Diagnostics.Meters),
        SlowThreshold = server.Options.WarningApplyDuration,
        ReserveBytes = Ballast.IsKept(server.Options) ? () => server.Disk.UnusedBytes : null,
    };

    public abstract Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken);

    /// <summary>Adds the services of the store that depend on the engine.</summary>
    public abstract void AddStoreServices(IServiceCollection services);

    /// <summary>Adds the silo's identity and membership table, which the engine keeps. It may wait for the cluster.</summary>
    public abstract Task AddSiloMembership(IServiceCollection services, CancellationToken cancellationToken);

    /// <summary>Returns why the application must not get an empty store in a directory; null if it may, or if none would arise.</summary>
    protected async Task<string?> RefusalOfNewStore(DataDirectory directory, CancellationToken cancellationToken)
    {
        var mayCreate = Options is { Named: null, Restore.Target: null, Raft: { IsJoining: false, IsReadReplica: false } };
        return mayCreate && Server.Outer is { } outer && !directory.HasData(Options) ? await outer.CheckNewStore(cancellationToken) : null;
    }
}
