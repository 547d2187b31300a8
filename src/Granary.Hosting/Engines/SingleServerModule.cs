using System.Net;
using Granary.Api.Membership;
using Granary.Grains.Hosting;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Orleans.Configuration;

namespace Granary.Hosting.Engines;

/// <summary>What the engines without other members share. Their silo opens no port.</summary>
internal abstract class SingleServerModule(ServerContext server) : EngineModule(server)
{
    protected SiloPort Port { get; } = new();

    public override void ConfigureSilo(ISiloBuilder silo, PeerEndpoint? peer, GatewayPort? gateway)
    {
        silo.Services.AddSingleton<IMembershipTable, InProcessMembershipTable>();
        silo.Services.AddSingleton<IMembers, SoleMember>();
        silo.Configure<ClusterOptions>(static cluster => (cluster.ClusterId, cluster.ServiceId) = ("granary", "granary"));
        silo.Configure<EndpointOptions>(endpoint =>
        {
            endpoint.AdvertisedIPAddress = peer?.Advertised.Address ?? gateway?.Advertised.Address ?? IPAddress.Loopback;
            endpoint.SiloPort = peer?.Advertised.Port ?? 1;
            endpoint.GatewayPort = 0;
        });

        Port.AddTo(silo.Services, keepsGateway: gateway is not null);
    }

    public override Task AddStorage(IServiceCollection services, ServerStorage storage, CancellationToken cancellationToken)
    {
        services.AddGranaryStorage(storage.Replica, storage.Log);
        SiloIdentity.AddTo(services, earlierSilos: []);
        return Task.CompletedTask;
    }
}
