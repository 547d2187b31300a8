using System.Net;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>This silo's name and addresses, with a generation above that of every earlier silo at its endpoint.</summary>
/// <remarks>
/// Orleans takes the generation from the wall clock, and treats a silo as dead if its endpoint has had a higher one. After the clock was
/// set back, a member could not start until the clock had caught up.
/// </remarks>
internal sealed class SiloIdentity : ILocalSiloDetails
{
    private SiloIdentity(IServiceProvider services, IReadOnlyList<string> earlierSilos)
    {
        Name = services.GetRequiredService<IOptions<SiloOptions>>().Value.SiloName;
        ClusterId = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;
        var endpoints = services.GetRequiredService<IOptions<EndpointOptions>>().Value;
        var byClock = SiloAddress.New(endpoints.AdvertisedIPAddress, endpoints.SiloPort, SiloAddress.AllocateNewGeneration());
        var highest = earlierSilos.Where(static silo => silo.Length > 0).Select(SiloAddress.FromParsableString)
            .Where(silo => silo.Endpoint.Equals(byClock.Endpoint))
            .Select(static silo => silo.Generation)
            .Append(0)
            .Max();
        SiloAddress = SiloAddress.New(byClock.Endpoint, Math.Max(byClock.Generation, highest + 1));

        // Orleans expects null for a silo without a gateway.
        var gatewayPort = endpoints.GatewayPort != 0 ? endpoints.GatewayPort : endpoints.GatewayListeningEndpoint?.Port ?? 0;
        GatewayAddress = gatewayPort == 0 ? null! : SiloAddress.New(endpoints.AdvertisedIPAddress, gatewayPort, generation: 0);
    }

    public string Name { get; }

    public string ClusterId { get; }

    public string DnsHostName { get; } = Dns.GetHostName();

    public SiloAddress SiloAddress { get; }

    public SiloAddress GatewayAddress { get; }

    /// <summary>Replaces Orleans' own implementation.</summary>
    public static void AddTo(IServiceCollection services, string clusterId, IReadOnlyList<string> earlierSilos)
    {
        services.Configure<ClusterOptions>(cluster =>
        {
            cluster.ClusterId = clusterId;
            cluster.ServiceId = "granary";
        });
        services.AddSingleton<ILocalSiloDetails>(provider => new SiloIdentity(provider, earlierSilos));
    }
}
