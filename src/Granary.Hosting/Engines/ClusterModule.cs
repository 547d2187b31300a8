using Granary.Api.Membership;
using Granary.Grains.Hosting;
using Granary.Grains.Replication;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.Metrics;
using Granary.Hosting.OrleansClients;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Transitions;
using Granary.Security.Tls;
using Granary.Streams;
using Orleans.Configuration;

namespace Granary.Hosting.Engines;

/// <summary>What the engines of a cluster share: a silo among others, and a replica that follows or leads.</summary>
internal abstract class ClusterModule(ServerContext server) : EngineModule(server)
{
    private (IClusterEngine Engine, RoleLoop Roles, PeerTls? Tls) _opened;

    public override Task<PeerEndpoint?> ReservePeerEndpoint(CancellationToken cancellationToken)
    {
        var peer = PeerEndpoint.Of(Options);
        PeerEndpoint.MustBeFree(Options);
        return Task.FromResult<PeerEndpoint?>(peer);
    }

    public override void ConfigureSilo(ISiloBuilder silo, PeerEndpoint? peer, GatewayPort? gateway)
    {
        silo.Configure<EndpointOptions>(endpoint =>
        {
            endpoint.AdvertisedIPAddress = peer!.Advertised.Address;
            endpoint.SiloPort = peer.Advertised.Port;
            endpoint.SiloListeningEndpoint = peer.Listen;
            endpoint.GatewayPort = 0;
        });
        ConfigureLiveness(silo);
        AddMemberServices(silo.Services, peer!);
    }

    // The leader and the location of its grains are known without Orleans, so nothing depends on how soon a silo is declared dead. Late is
    // better than early, because a silo that was only slow has to stop.
    public virtual void ConfigureLiveness(ISiloBuilder silo)
    {
        silo.Configure<SiloOptions>(one => one.SiloName = Options.Name);
        silo.Configure<ClusterMembershipOptions>(static membership =>
        {
            membership.ProbeTimeout = TimeSpan.FromSeconds(2);
            membership.NumMissedProbesLimit = 3;
            membership.NumVotesForDeathDeclaration = 1;
            membership.TableRefreshTimeout = TimeSpan.FromSeconds(10);
            membership.DefunctSiloExpiration = TimeSpan.FromHours(1);
            membership.DefunctSiloCleanupPeriod = TimeSpan.FromMinutes(10);
            membership.MaxJoinAttemptTime = TimeSpan.FromMinutes(1);

            // That time is measured by the joining silo's clock, which may be behind. Its stale entry is removed when it restarts.
            membership.EvictWhenMaxJoinAttemptTimeExceeded = false;

            // On PostgreSQL, these heartbeats show which processes are running.
            membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(0.5);
            membership.NumMissedTableIAmAliveLimit = 3;
        });
        silo.Services.AddSingleton<SiloLifecycleSubject>(
            services => ActivatorUtilities.CreateInstance<IndependentSiloLifecycle>(services, Server.FailsOverGrains));
    }

    /// <summary>Adds the services that a member has and a single server lacks.</summary>
    public virtual void AddMemberServices(IServiceCollection services, PeerEndpoint peer)
    {
        // Starts after the silo, and before the client ports open.
        services.AddHostedService<ClusterJoin>();
        services.AddSingleton<MemberDirectory>().AddHostedService(static provider => provider.GetRequiredService<MemberDirectory>());
        services.AddSingleton<PeerProbes>().AddHostedService(static provider => provider.GetRequiredService<PeerProbes>());
        services.AddSingleton<PeerMetrics>().AddSingleton<PeerTraffic>();
        services.AddSingleton(new CorruptionCheckOptions(Options.CorruptCheckTime));
        services.AddSingleton<IMembers, ClusterMembers>();
    }

    public override async Task AddStorage(IServiceCollection services, ServerStorage storage, CancellationToken cancellationToken)
    {
        var (engine, roles, tls) = _opened;
        services.AddGranaryStorage(storage.Replica, roles, engine).AddSingleton(new GrainDemand(engine.WaitForApplication()));
        var logger = Loggers.CreateLogger<ClusterJoin>();
        if (tls is { IsSelfSigned: true } && engine.Certificates is { } registry)
        {
            var thumbprint = RegisteredPeers.Thumbprint(tls.ServerCertificate.TargetCertificate);
            await engine.WhenAvailable(
                async () =>
                {
                    await registry.RegisterCertificate(Options.Name, thumbprint);
                    return true;
                },
                logger,
                cancellationToken);
        }

        var silos = tls is null ? null : new SiloTls(tls, new RegisteredPeers(engine));
        services.AddOptions<SiloConnectionOptions>().Configure<PeerTraffic>((connections, traffic) =>
        {
            silos?.Secure(connections);
            traffic.Count(connections);
        });

        var name = await engine.WhenAvailable(engine.ReadClusterName, logger, cancellationToken);
        services.Configure<ClusterOptions>(cluster => (cluster.ClusterId, cluster.ServiceId) = (name, "granary"));
        SiloIdentity.AddTo(
            services, await engine.WhenAvailable(() => engine.ReadSiloAddresses(cancellationToken), logger, cancellationToken));
    }

    /// <summary>Opens the replica of a seeded store, and applies the log as far as it is committed.</summary>
    protected async Task<ServerStorage> Follow(
        ResourceStack resources, IClusterEngine engine, PeerTls? tls, DiskReplica disk, CommitLogOptions log,
        CancellationToken cancellationToken)
    {
        var replica = disk.Replica ?? disk.OpenReplica(Server.Diagnostics.Meters, cancellationToken);
        await disk.Verified;
        disk.StartUpkeep(() => engine.Members.Version >= ClusterVersion.BlobFiles);
        var roles = resources.Add(new RoleLoop(engine, replica, Options.Times, log with { Capacity = disk.Capacity }, Loggers)
        {
            OnOutdated = Server.Restart.Request,
        });
        engine.ReplicaSource.CatchUp(roles.Follower, cancellationToken);
        _opened = (engine, roles, tls);
        return new ServerStorage(replica, roles.Log, disk.TemporarySpace, engine.Location)
        {
            StoreFailed = disk.Failed,
            IsOutdated = () => roles.IsOutdated,
        };
    }
}
