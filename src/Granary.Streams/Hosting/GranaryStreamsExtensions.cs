using Granary.Storage.Replicas;
using Granary.Streams.Delivery;
using Granary.Streams.Hosting;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Streams;

/// <summary>Adds the commit streams to a silo or an Orleans client.</summary>
public static class GranaryStreamsExtensions
{
    /// <summary>
    /// Adds the stream providers that read the silo's <see cref="Replica"/>. Every Granary server has them, so an application does not
    /// call this method.
    /// </summary>
    public static ISiloBuilder AddGranaryStreams(this ISiloBuilder silo)
    {
        silo.Services.AddSingleton<WatchSubscriber>();
        silo.Services.AddClientSubscriber().AddSingleton<KeyStreamProvider, SiloKeyStreamProvider>();
        silo.Services.AddSingleton<CommitFanOut>().AddSingleton<IChangeSource, ReplicaSource>();
        silo.Services.AddSingleton(ImplicitBindings.OfSilo).AddSingleton<SubscriptionMetrics>();
        silo.Services.AddSingleton<IConfigurationValidator, ImplicitSubscriptionCheck>();
        silo.Services.AddKeyedSingleton<IStreamProvider>(
            CommitStream.ProviderName, static (services, _) => services.GetRequiredService<KeyStreamProvider>());
        silo.Services.PostConfigure<OrleansJsonSerializerOptions>(static json => StoredTypeNames.AddTo(json.JsonSerializerSettings));
        return silo;
    }

    /// <summary>
    /// Lets an Orleans client of a Granary cluster subscribe to keys and prefixes. Its subscriptions are not stored, and end with it.
    /// </summary>
    public static IClientBuilder AddGranaryStreams(this IClientBuilder client) => GranaryStreamsClientExtensions.AddGranaryStreams(client);

    /// <summary>
    /// Lets the grains of an embedded server subscribe to keys and prefixes, explicitly and implicitly. The subscriptions and their
    /// checkpoints are stored as keys under <c>orleans/granary/streams/</c>, which etcd clients can see.
    /// </summary>
    public static ISiloBuilder AddGranaryDurableSubscriptions(this ISiloBuilder silo, Action<DurableSubscriptionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        var services = silo.Services.Configure(configure ?? (static _ => { }));
        if (services.Any(static service => service.ServiceType == typeof(SubscriptionRegistry)))
        {
            return silo;
        }

        if (!services.Any(static service => service.ServiceType == typeof(CommitFanOut)))
        {
            throw new InvalidOperationException(
                "This silo has no Granary replica. Call UseGranary() first, start it with GranaryHost, " +
                "or use the streams of Granary.Orleans with a remote store.");
        }

        services.AddSingleton<IGrainPropertiesProvider, DeliveryProperties>().AddSingleton<PartitionOwnership>();
        services.AddSingleton<CheckpointStore>().AddSingleton<DeliveryServices>().AddSingleton<DeliveryAgent>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ImplicitSubscriptionStart>();
        services.AddHostedService(static provider => provider.GetRequiredService<DeliveryAgent>());
        return silo.AddSubscribingGrains();
    }
}
