using Granary.Storage.Replicas;
using Granary.Streams.Delivery;
using Granary.Streams.Hosting;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.SiloStream;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Streams;

/// <summary>Adds the commit streams to a silo or an Orleans client.</summary>
public static class GranaryStreamsExtensions
{
    private static readonly TimeSpan Never = TimeSpan.FromDays(3650);

    /// <summary>
    /// Adds the stream providers that read the silo's <see cref="Replica"/>. Every Granary server has them, so an application does not
    /// call this method.
    /// </summary>
    public static ISiloBuilder AddGranaryStreams(this ISiloBuilder silo)
    {
        // Orleans keeps a provider's subscriptions in the storage of its name, so the silo's stream does not use an application's
        // PubSubStore, which may be this store. The second storage is the default for the application's own providers.
        AddMemoryStorage(silo, CommitStream.ProviderName);
        AddMemoryStorage(silo, "PubSubStore");
        AddSiloStream(silo);
        silo.Services.AddSingleton<WatchSubscriber>().AddSingleton<WatchStreamMetrics>().AddSingleton<WatchDemand>();
        silo.Services.AddClientSubscriber().AddSingleton<KeyStreamProvider, SiloKeyStreamProvider>();
        silo.Services.AddSingleton<CommitFanOut>().AddSingleton<IChangeSource, ReplicaSource>();
        silo.Services.AddSingleton(ImplicitBindings.OfSilo).AddSingleton<SubscriptionMetrics>();
        silo.Services.AddSingleton<IConfigurationValidator, ImplicitSubscriptionCheck>();
        silo.Services.AddKeyedSingleton<IStreamProvider, SiloStreamProvider>(CommitStream.ProviderName);
        silo.Services.AddKeyedSingleton<IStreamProvider>(
            CommitStream.WatchProviderName,
            static (services, _) => services.GetRequiredKeyedService<IStreamProvider>(CommitStream.ProviderName));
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

    // Uses the generated codecs, because the default serializer (reflection-based JSON) does not work under Native AOT.
    private static void AddMemoryStorage(ISiloBuilder silo, string name) => silo.AddMemoryGrainStorage(
        name,
        static (OptionsBuilder<MemoryGrainStorageOptions> store) => store.Configure<Serializer>(
            static (options, serializer) => options.GrainStorageSerializer = new OrleansGrainStorageSerializer(serializer)));

    private static CommitQueueAdapter CreateQueueAdapter(IServiceProvider services, string name)
    {
        var stream = CommitStream.Of(services.GetRequiredService<ILocalSiloDetails>().SiloAddress);
        var demand = services.GetService<GrainDemand>() ?? new GrainDemand(Task.CompletedTask);
        return new CommitQueueAdapter(name, services.GetRequiredService<Replica>(), stream, demand);
    }

    private static void AddSiloStream(ISiloBuilder silo) => silo.AddPersistentStreams(
        CommitStream.ProviderName,
        CreateQueueAdapter,
        static streams =>
        {
            streams.Configure<StreamPullingAgentOptions>(options => options.Configure(static agent =>
            {
                agent.BatchContainerBatchSize = 1;
                agent.GetQueueMsgsTimerPeriod = TimeSpan.FromMilliseconds(10);

                // There is only one stream, and it must keep its subscribers while it is idle.
                agent.StreamInactivityPeriod = Never;
            }));
            streams.ConfigureStreamPubSub(StreamPubSubType.ExplicitGrainBasedAndImplicit);
            streams.ConfigurePartitionBalancing(static (_, _) => new OwnQueueBalancer());
        });
}
