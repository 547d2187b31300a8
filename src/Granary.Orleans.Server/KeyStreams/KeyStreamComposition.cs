using Granary.Orleans.Server.Deployments;
using Granary.Orleans.Streams.Implicit;
using Granary.Streams.Delivery;
using Granary.Streams.Hosting;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Remote;
using Granary.Streams.Subscribers;
using Orleans.Metadata;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Lets the application's grains and services subscribe to keys, wherever its store is.</summary>
internal static class KeyStreamComposition
{
    public static void AddTo(ISiloBuilder silo)
    {
        var services = silo.AddSubscribingGrains().Services;
        services.Configure<ClientBindings>(static bindings => bindings.IsSameStore = true);
        services.AddSingleton<ClientStreamStore, RelayedStreamStore>();
        services.AddSingleton<IStreamStore>(static all => all.GetRequiredService<ClientStreamStore>());

        // The subscriptions of services use the client even beside a replica, because it outlasts a restart of the server.
        services.AddSingleton<StreamReaders, LocalStreamReaders>();
        services.AddSingleton<IChangeSource>(static provider =>
            ActivatorUtilities.CreateInstance<ClientSource>(provider, provider.GetRequiredService<IStreamStore>().Keys));

        services.AddSingleton<IGrainPropertiesProvider>(static provider =>
            new DeliveryProperties(provider.GetRequiredService<ImplicitBindings>(), HasReplica(provider)));
        services.AddSingleton<ReplicaDelivery>().AddSingleton<RemoteDelivery>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => HasReplica(provider)
            ? provider.GetRequiredService<ReplicaDelivery>()
            : provider.GetRequiredService<RemoteDelivery>());
    }

    private static bool HasReplica(IServiceProvider services) => services.GetRequiredService<Deployment>().Server is not null;
}
