using System.Net;
using Granary.Api.Membership;
using Granary.Grains.Hosting;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Orleans.Configuration;

namespace Granary.Hosting.Engines;

/// <summary>What the engines without other members share. The silo's address only identifies it to Orleans clients.</summary>
/// <param name="canGrow">Whether a second member can be added while the server runs.</param>
internal abstract class SingleServerModule(ServerContext server, bool canGrow) : EngineModule(server)
{
    public override void ConfigureSilo(ISiloBuilder silo, PeerEndpoint? peer, GatewayPort? gateway)
    {
        silo.Services.AddSingleton<IMembershipTable, InProcessMembershipTable>();
        silo.Services.AddSingleton<IClusterGrowth>(new ClusterGrowth(Options, Server.Restart, canGrow));
        silo.Configure<ClusterOptions>(static cluster => (cluster.ClusterId, cluster.ServiceId) = ("granary", "granary"));
        silo.Configure<EndpointOptions>(endpoint =>
        {
            endpoint.AdvertisedIPAddress = gateway?.Advertised.Address ?? IPAddress.Loopback;
            endpoint.SiloPort = 1;
            endpoint.GatewayPort = 0;
        });

        SiloListeners.Replace<NoSiloPort>(silo.Services, keepsGateway: gateway is not null);
    }

    public override Task AddStorage(IServiceCollection services, ServerStorage storage, CancellationToken cancellationToken)
    {
        services.AddGranaryStorage(storage.Replica, storage.Log);
        SiloIdentity.AddTo(services, earlierSilos: []);
        return Task.CompletedTask;
    }
}
