using Granary.Api.Membership;
using Granary.Grains.Hosting;
using Granary.Grains.Replication;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.Metrics;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Transitions;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.Engines;

/// <summary>What the engines of a cluster share: a silo among others, and a replica that follows or leads.</summary>
internal abstract class ClusterModule(ServerContext server, PeerNetwork network) : EngineModule(server, network)
{
    private IClusterEngine _engine = null!;
    private RoleLoop _roles = null!;

    public override void AddStoreServices(IServiceCollection services)
    {
        // Starts after the silo, and before the client ports open.
        services.AddHostedService<ClusterJoin>();
        services.AddSingleton<MemberDirectory>().AddHostedService(static provider => provider.GetRequiredService<MemberDirectory>());
        services.AddSingleton(new CorruptionCheckOptions(Options.CorruptCheckTime));
        services.AddGranaryReplication(_roles, _engine);
        if (Options.Named is not null)
        {
            return;
        }

        // The default store also looks after the silo.
        services.AddSingleton<PeerProbes>().AddHostedService(static provider => provider.GetRequiredService<PeerProbes>());
        services.AddSingleton<PeerMetrics>().AddSingleton<PeerTraffic>();
        services.AddSingleton<IMembers, ClusterMembers>();
        services.AddSingleton(provider => CreateSiloMiddleware(provider.GetRequiredService<PeerTraffic>()));
    }

    public override async Task AddSiloMembership(IServiceCollection services, CancellationToken cancellationToken)
    {
        var logger = Loggers.CreateLogger<ClusterJoin>();
        await _engine.WhenAvailable(RegisterSelfSignedCertificate, logger, cancellationToken);
        var clusterId = await _engine.WhenAvailable(_engine.ReadClusterName, logger, cancellationToken);
        var earlierSilos = await _engine.WhenAvailable(() => _engine.ReadSiloAddresses(cancellationToken), logger, cancellationToken);
        SiloIdentity.AddTo(services, clusterId, earlierSilos);
        _engine.AddMembershipTable(services);
    }

    /// <summary>Opens the replica of a seeded store, and applies the log as far as it is committed.</summary>
    protected async Task<ServerStorage> Follow(
        ResourceStack resources, IClusterEngine engine, DiskReplica disk, CommitLogOptions log, CancellationToken cancellationToken)
    {
        var replica = disk.Replica ?? disk.OpenReplica(Server.Diagnostics.Meters, cancellationToken);
        await disk.Verified;
        disk.StartUpkeep(() => engine.Members.Version >= ClusterVersion.BlobFiles);
        var roles = resources.Add(new RoleLoop(engine, replica, Options.Times, log with { Capacity = disk.Capacity }, Loggers)
        {
            OnOutdated = Server.Restart.RequestReseed,
        });
        await OwnThread.Run(() => engine.ReplicaSource.CatchUp(roles.Follower, cancellationToken));
        _engine = engine;
        _roles = roles;
        return new ServerStorage(replica, roles.Log, engine.LogErasure, roles.Leadership, disk.TemporarySpace, engine.Location)
        {
            StoreFailed = disk.Failed,
        };
    }

    // Returns whether there was one to register.
    private async Task<bool> RegisterSelfSignedCertificate()
    {
        if (Network.LoadTls() is not { IsSelfSigned: true } tls || _engine.Certificates is not { } registry)
        {
            return false;
        }

        await registry.RegisterCertificate(Options.Name, RegisteredPeers.Thumbprint(tls.ServerCertificate.TargetCertificate));
        return true;
    }

    private SiloConnectionOptions CreateSiloMiddleware(PeerTraffic traffic)
    {
        var middleware = new SiloConnectionOptions();
        if (Network.LoadTls() is { } tls)
        {
            new SiloTls(tls, new RegisteredPeers(_engine)).Secure(middleware);
        }

        traffic.Count(middleware);
        return middleware;
    }
}
