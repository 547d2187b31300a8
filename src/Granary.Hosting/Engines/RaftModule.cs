using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Replication.Raft;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.Engines;

/// <summary>A member of a Raft cluster, with a replica.</summary>
internal sealed class RaftModule(ServerContext server, SiloPort port) : ClusterModule(server)
{
    private RaftEngine? _engine;

    public override Task<string> Failed => _engine?.Failed ?? base.Failed;

    public override async Task<PeerEndpoint?> ReservePeerEndpoint(CancellationToken cancellationToken)
    {
        await PeerEndpoint.WaitForName(Options, Server.Diagnostics.Logger, cancellationToken);
        return await base.ReservePeerEndpoint(cancellationToken);
    }

    public override void ConfigureSilo(ISiloBuilder silo, PeerEndpoint? peer, GatewayPort? gateway)
    {
        base.ConfigureSilo(silo, peer, gateway);
        port.AddTo(silo.Services, keepsGateway: gateway is not null);
    }

    public override void ConfigureLiveness(ISiloBuilder silo)
    {
        base.ConfigureLiveness(silo);
        silo.Configure<ClusterMembershipOptions>(static membership =>
        {
            // A member whose silo is declared dead restarts, which takes its vote away for a moment.
            membership.NumMissedProbesLimit = 8;

            // This table has no heartbeats, and reports every silo as alive at the time of the read.
            membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(30);
        });
        silo.Services.AddOptions<LoggerFilterOptions>().Configure<QuietSiloStop>(static (filters, quiet) => quiet.AddTo(filters));
        silo.Services.AddSingleton(new QuietSiloStop(Options.LogLevel));
    }

    public override void AddMemberServices(IServiceCollection services, PeerEndpoint peer)
    {
        base.AddMemberServices(services.AddSingleton(peer), peer);

        // Before the silo starts: with an outdated address, it may never finish joining.
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService, AdvertisedNameWatch>());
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
            await GrowIntoCluster(directory, cancellationToken);
        }

        var disk = LockReplica(resources, directory, cancellationToken);
        return await StartMember(resources, directory, disk, cancellationToken);
    }

    /// <summary>Starts Raft on a locked directory, whose replica may be open already.</summary>
    public async Task<ServerStorage> StartMember(
        ResourceStack resources, DataDirectory directory, DiskReplica disk, CancellationToken cancellationToken)
    {
        if (directory.HasLog)
        {
            Directory.Delete(directory.Log, recursive: true);
        }

        var tls = SiloTls.Load(Options.ListenPeerUrls[0], Options, Loggers);
        var store = disk.Replica?.Store ?? disk.OpenStore();
        var settings = RaftEngineSettings.Of(Options, directory.Raft, tls) with { FailsOverGrains = Server.FailsOverGrains };
        _engine = resources.Add(await RaftEngine.Start(settings, store, Loggers, cancellationToken));
        _engine.Port.ShareWith(port.TryAccept);
        _engine.Observe(Server.Diagnostics.Meters);
        _engine.Seed(store, fromScratch: false, cancellationToken);

        // The engine flushes the replica itself, in every role.
        var log = LogOptions with { InitialClusterId = _engine.ClusterId, MaxReplayBytes = long.MaxValue };
        var storage = await Follow(resources, _engine, tls, disk, log, cancellationToken);
        return storage with { Location = $"{directory.Path}, member {_engine.MemberId:x} of {_engine.Location}" };
    }

    public override Task<string> FatalFailure(Task<string> siloFailed)
    {
        // Exiting would take a voter away until a supervisor restarts it.
        Server.Restart.RequestWhen(siloFailed);
        return Failed;
    }

    // The Raft directory appears only when the store has all records, and the embedded log is deleted only after that.
    private async Task GrowIntoCluster(DataDirectory directory, CancellationToken cancellationToken)
    {
        if (Options.Raft.IsReadReplica)
        {
            throw new SettingsException($"{directory.Path} holds the data of a single server: give a read replica an empty data directory");
        }

        if (Options.Raft.NamesSeveralMembers && !directory.Raft.HasAddedMember)
        {
            throw new SettingsException(
                $"{directory.Path} holds the data of a single server, which the other members in --initial-cluster do not have. " +
                "Start it without that flag and add them with `etcdctl member add`, or restore a snapshot of it on every member");
        }

        ClusterGrowth.RefuseIfHeld(Options);
        await using var resources = new ResourceStack();
        var disk = LockReplica(resources, directory, cancellationToken);
        var (replica, _) = await EmbeddedModule.ReplayLog(Server, resources, directory, disk, cancellationToken);
        replica.Flush();

        // A server without an ID was killed during its first start, before it had written anything.
        if (replica.State.ClusterId != 0)
        {
            await Founding.Grow(RaftEngineSettings.Of(Options, directory.Raft, tls: null), replica.State);
        }
    }
}
