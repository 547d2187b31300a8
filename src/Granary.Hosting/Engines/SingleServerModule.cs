using Granary.Api.Membership;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;

namespace Granary.Hosting.Engines;

/// <summary>What the engines without other members share.</summary>
internal abstract class SingleServerModule(ServerContext server, PeerNetwork network) : EngineModule(server, network)
{
    public override void AddStoreServices(IServiceCollection services) => services.AddSingleton<IMembers, StandaloneMember>();

    public override Task AddSiloMembership(IServiceCollection services, CancellationToken cancellationToken)
    {
        services.AddSingleton<IMembershipTable>(Network.SingleServerTable);
        SiloIdentity.AddTo(services, clusterId: "granary", earlierSilos: []);
        return Task.CompletedTask;
    }
}
