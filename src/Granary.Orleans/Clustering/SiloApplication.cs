using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>What the console must know of a silo's application, and cannot derive from other keys. It is a stored format.</summary>
/// <param name="ServiceId">The silo's service.</param>
/// <param name="Subscribers">Its grain types with implicit subscriptions.</param>
/// <param name="MaxBacklogBytes">The limit of a queue, by stream provider.</param>
internal sealed record SiloApplication(string ServiceId, string[] Subscribers, Dictionary<string, long> MaxBacklogBytes)
{
    /// <summary>The age of its last heartbeat at which Orleans takes the silo for gone.</summary>
    public double HeartbeatTimeoutSeconds { get; init; }

    public static SiloApplication Of(string serviceId, IServiceProvider services)
    {
        var subscribers = services.GetRequiredService<IClusterManifestProvider>().LocalGrainManifest.Grains
            .Where(static grain => SubscriberRecord.Of(grain.Key, grain.Value).Patterns.Length > 0)
            .Select(static grain => $"{grain.Key}");
        var limits = services.GetKeyedServices<QueueServices>(KeyedService.AnyKey)
            .ToDictionary(static provider => provider.Name, static provider => provider.Options.MaxBacklogBytes);
        var membership = services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value;
        var heartbeatTimeout = membership.IAmAliveTablePublishTimeout.TotalSeconds * membership.NumMissedTableIAmAliveLimit;
        return new SiloApplication(serviceId, [.. subscribers], limits) { HeartbeatTimeoutSeconds = heartbeatTimeout };
    }
}
