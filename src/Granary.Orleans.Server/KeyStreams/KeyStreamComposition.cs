using Granary.Grains.Serialization;
using Granary.Orleans.Server.Deployments;
using Granary.Streams;
using Granary.Streams.Delivery;
using Granary.Streams.Hosting;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;
using Orleans.Metadata;
using Orleans.Streams;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Lets the application's grains subscribe to keys. Any silo can host such a grain, and those with a replica deliver.</summary>
internal static class KeyStreamComposition
{
    public static void AddTo(ISiloBuilder silo)
    {
        var services = silo.AddSubscribingGrains().Services;
        ProtobufCodec.AddTo(services).AddSingleton(new ProtobufCodec { IsOnlyForGranary = true });
        services.AddSingleton<IStreamStore, ClientStreamStore>().AddSingleton<ImplicitBindings>().AddSingleton<SubscriptionMetrics>();
        services.AddSingleton<KeyStreamProvider, GrainKeyStreams>().AddKeyedSingleton<IStreamProvider>(
            CommitStream.ProviderName, static (provider, _) => provider.GetRequiredService<KeyStreamProvider>());
        services.AddSingleton<IGrainPropertiesProvider, ReplicaProperties>().AddSingleton<PartitionOwnership>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ReplicaDelivery>();
    }

    private sealed class ReplicaProperties(Deployment deployment) : IGrainPropertiesProvider
    {
        private readonly DeliveryProperties? _properties = deployment.Server is null ? null : new();

        public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties) =>
            _properties?.Populate(grainClass, grainType, properties);
    }
}
