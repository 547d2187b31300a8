using System.Diagnostics.CodeAnalysis;
using System.Net;
using Granary.Grains.Hosting;
using Granary.Grains.KeyRanges;
using Granary.Hosting.Configuration;
using Granary.Hosting.InCluster;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Orleans;
using Granary.WebConsole.GrainDashboard;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Hosting;

/// <summary>Composes the silo that is in the same process.</summary>
internal static class SiloComposition
{
    public static void UseGranary(this ISiloBuilder silo, ServerOptions options, PeerEndpoint? peer, GatewayPort? gateway)
    {
        silo.AddGranaryGrains(new KeyRangeOptions
        {
            CompactionBatchLimit = options.CompactionBatchLimit,
            CompactionSleepInterval = options.CompactionSleepInterval,
            AutoCompaction = options.AutoCompaction,
            Balancing = options.Balancing,
            ResponseMemoryBytes = options.ResponseMemoryBytes,
        });
        silo.Services.AddSingleton<SiloFailure>();
        silo.Services.AddSingleton<IFatalErrorHandler>(static services => services.GetRequiredService<SiloFailure>());
        if (peer is not null)
        {
            JoinOthers(silo, options, peer);
        }
        else
        {
            StayAlone(silo, gateway?.Advertised.Address ?? IPAddress.Loopback);
        }

        silo.Services.AddSingleton<InClusterAdapter>();
        if (gateway is not null)
        {
            silo.Services.AddSingleton(gateway).Configure<EndpointOptions>(gateway.AddTo);
        }
        else if (peer is null || options.Engine == Engine.Raft)
        {
            // An embedding application's ConfigureEndpoints opens no port on these engines.
            ReplaceListener<NoSiloPort>(silo.Services, isGateway: true);
        }

        if (options.EnableGrainDashboard)
        {
            silo.AddGrainDashboard(isAlone: !options.IsCluster);
        }

        silo.LeaveOutGrainsOfNoDashboard();

        // Grains of an embedding application may let the client's exceptions reach their callers.
        silo.Services.AllowClientExceptions();

        // Calls last as long as their client waits: compactions and long scans take their time.
        silo.Configure<SiloMessagingOptions>(messaging =>
        {
            messaging.ResponseTimeout = TimeSpan.FromMinutes(10);
            messaging.CancelRequestOnTimeout = true;
        });

        // By default Orleans preallocates its directory cache for a million grain addresses. Granary's own grains need none.
        silo.Configure<GrainDirectoryOptions>(static directory => directory.CacheSize = 50_000);
        silo.Configure<GrainCollectionOptions>(collection => collection.CollectionAge = TimeSpan.FromDays(1));
    }

    // A single silo accepts no connections from silos: its address identifies it to Orleans clients.
    private static void StayAlone(ISiloBuilder silo, IPAddress address)
    {
        silo.Services.AddSingleton<IMembershipTable, InProcessMembershipTable>();
        silo.Configure<ClusterOptions>(static cluster => (cluster.ClusterId, cluster.ServiceId) = ("granary", "granary"));
        silo.Configure<EndpointOptions>(endpoint =>
        {
            endpoint.AdvertisedIPAddress = address;
            endpoint.SiloPort = 1;
            endpoint.GatewayPort = 0;
        });
        ReplaceListener<NoSiloPort>(silo.Services, isGateway: false);
    }

    // The leader and the location of its grains are known without Orleans, so nothing depends on how soon a silo is declared dead. Late is better than early,
    // because a silo that was only slow has to exit.
    private static void JoinOthers(ISiloBuilder silo, ServerOptions options, PeerEndpoint peer)
    {
        silo.Configure<SiloOptions>(one => one.SiloName = options.Name);
        silo.Configure<EndpointOptions>(endpoint =>
        {
            endpoint.AdvertisedIPAddress = peer.Advertised.Address;
            endpoint.SiloPort = peer.Advertised.Port;
            endpoint.SiloListeningEndpoint = peer.Listen;
            endpoint.GatewayPort = 0;
        });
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

            // A joining silo contacts all recently live silos and waits for those that do not respond. Keep that short, because all may have been killed.
            membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(0.5);
            membership.NumMissedTableIAmAliveLimit = 3;
        });
        if (options.Engine == Engine.Raft)
        {
            ReplaceListener<SharedSiloPort>(silo.Services, isGateway: false);
            silo.Configure<ClusterMembershipOptions>(static membership =>
            {
                // A member whose silo is declared dead restarts, which takes its vote away for a moment.
                membership.NumMissedProbesLimit = 8;

                // This table has no heartbeats, and reports every silo as alive at the time of the read.
                membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(30);
            });
        }
    }

    // The service keys of Orleans' listeners are internal to it. It registers the listener for silos first, and then the gateway's.
    private static void ReplaceListener<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(IServiceCollection services, bool isGateway)
        where T : class, IConnectionListenerFactory
    {
        if (services.Where(static service => service.IsKeyedService && service.ServiceType == typeof(IConnectionListenerFactory)).ToList() is not [var silos, var gateway])
        {
            throw new InvalidOperationException("Cannot find Orleans' connection listener to replace it; the silo would open a port.");
        }

        var listener = isGateway ? gateway : silos;
        services[services.IndexOf(listener)] = ServiceDescriptor.KeyedSingleton<IConnectionListenerFactory, T>(listener.ServiceKey);
    }
}
