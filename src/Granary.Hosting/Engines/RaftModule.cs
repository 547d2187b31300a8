using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Replication.Engines;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Cluster;
using Granary.Settings;
using Granary.Snapshots;
using Granary.Storage.Copies;

namespace Granary.Hosting.Engines;

/// <summary>A member of a Raft cluster, with a replica.</summary>
/// <param name="host">Set for a named store, which has neither a port nor a silo of its own.</param>
internal sealed class RaftModule(ServerContext server, PeerNetwork network, IReplicaHost? host = null) : ClusterModule(server, network)
{
    private string? _foundingRefusal;

    /// <summary>Null until Raft has started.</summary>
    public RaftEngine? Raft { get; private set; }

    public override Task<string> Failed => Raft?.Failed ?? base.Failed;

    // Exiting would take a voter away until a supervisor restarts it.
    public override bool RestartsFailedSilo => true;

    /// <summary>The engine's settings, with the defaults of the server's kind of host and of start.</summary>
    public static RaftEngineOptions SettingsOf(ServerContext server, DataDirectory directory, IPeerSecurity? tls)
    {
        var settings = RaftEngineSettings.Of(server.Options, directory.Raft, tls);
        var awaitsRestore = RestoreAtStart.IsRequested(server.Options);

        // The server program founds without a wait, as etcd does.
        var defaultWait = server.Outer is not null || awaitsRestore ? TimeSpan.MaxValue : TimeSpan.Zero;
        return settings with
        {
            AwaitsRestore = awaitsRestore,
            InitialClusterWait = server.Options.Raft.InitialClusterWait ?? defaultWait,
            WithSettingNames = server.Outer?.WithSettingNames ?? settings.WithSettingNames,
        };
    }

    public override async Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var directory = DataDirectory.Open(Options);
        directory.RefuseSharedLog();
        if (directory.Raft.IsOfWitness)
        {
            throw new SettingsException(
                $"{directory.Path} belongs to a witness: set --witness. " +
                "To give this member a replica, remove it and add it again with an empty data directory");
        }

        if (directory.HasLog && !directory.Raft.Exists)
        {
            await RaftConversion.ReplayAndConvert(Server, directory, cancellationToken);
        }

        _foundingRefusal = await RefusalOfNewStore(directory, cancellationToken);
        var disk = Server.LockReplica(resources, directory, cancellationToken);
        return await StartMember(resources, disk, cancellationToken);
    }

    public override void AddStoreServices(IServiceCollection services)
    {
        base.AddStoreServices(services);
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<RecoveryBump>(provider, Raft!.RecoveryRevision));
        services.AddHostedService(static provider => provider.GetRequiredService<RecoveryBump>());
    }

    /// <summary>Lets the other of two voters continue alone once this one has stopped, and returns whether it does.</summary>
    /// <remarks>Only an application does this. A server keeps etcd's rule that every write needs both.</remarks>
    public async Task<bool> ReleaseVote() => Server.Outer is not null && await Raft!.ReleaseVote();

    /// <summary>Starts Raft on a locked directory, whose replica may be open already.</summary>
    public async Task<ServerStorage> StartMember(ResourceStack resources, DiskReplica disk, CancellationToken cancellationToken)
    {
        // A conversion leaves the single server's log behind.
        var directory = disk.Directory;
        if (directory.HasLog)
        {
            Directory.Delete(directory.Log, recursive: true);
        }

        var tls = Network.LoadTls();
        var store = disk.Replica?.Store ?? disk.OpenStore();
        var settings = SettingsOf(Server, directory, tls) with
        {
            Host = host,
            Disk = Server.Disk,
            FoundingRefusal = _foundingRefusal,
            RecoveryRevision = host is null && (Server.Outer is not null || RevisionRaise.HasApplication(store))
                ? new RevisionRaise(DateTimeOffset.UtcNow).After(ReplicaCopy.StateOf(store)?.Revision ?? 0)
                : 0,
            FailsOverGrains = host is null && Server.FailsOverGrains,
        };
        var engine = Raft = resources.Add(await RaftEngine.Start(settings, Network.Port, store, Loggers, cancellationToken));
        engine.Observe(Server.Diagnostics.Meters);
        await OwnThread.Run(() => engine.Seed(store, fromScratch: false, cancellationToken));

        // The engine flushes the replica itself, in every role.
        var log = LogOptions with { InitialClusterId = engine.ClusterId, MaxReplayBytes = long.MaxValue };
        var storage = await Follow(resources, engine, disk, log, cancellationToken);
        return storage with { Location = $"{directory.Path}, member {engine.MemberId:x} of {engine.Location}" };
    }
}
