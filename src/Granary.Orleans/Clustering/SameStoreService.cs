using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Services;

namespace Granary.Orleans.Clustering;

/// <inheritdoc cref="ISameStoreService"/>
internal sealed class SameStoreService(
    GrainId id, Silo silo, ILoggerFactory loggers, IGranaryClient client, IOptions<ClusterOptions> cluster)
    : GrainService(id, silo, loggers), ISameStoreService
{
    private readonly MembershipKeys _keys = new(cluster.Value.ClusterId);

    public static void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => service.ServiceType == typeof(Client)))
        {
            services.AddGrainService<SameStoreService>().AddSingleton<Client>();
        }
    }

    public async Task<bool> HasOriginOf(SiloAddress starting, CancellationToken cancellationToken) =>
        await client.GetAsync(_keys.Origin(starting), cancellationToken) is not null;

    // It owns no part of the ring.
    public override Task Start() => Task.CompletedTask;

    public override Task Stop() => Task.CompletedTask;

    internal sealed class Client(IServiceProvider services) : GrainServiceClient<ISameStoreService>(services)
    {
        public ISameStoreService Of(SiloAddress silo) => GetGrainService(silo);
    }
}
