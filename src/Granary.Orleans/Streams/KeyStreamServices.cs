using Granary.Orleans.Internals;
using Granary.Streams.Delivery;
using Granary.Streams.Hosting;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Remote;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>Lets a silo's grains and services subscribe to keys through its client. A silo with a replica replaces the delivery.</summary>
internal static class KeyStreamServices
{
    public static void AddTo(ISiloBuilder silo)
    {
        if (silo.Services.Any(static service => service.ServiceType == typeof(RemoteDelivery)))
        {
            return;
        }

        var services = silo.AddSubscribingGrains().Services;
        OrleansInternals.ErrorDelegates.Check(services);
        services.AddSingleton<ClientStreamStore>().AddSingleton<IStreamStore>(static all => all.GetRequiredService<ClientStreamStore>());

        // The subscriptions of services use the client even beside a replica, because it outlasts a restart of the server.
        services.AddSingleton<StreamReaders, LocalStreamReaders>();
        services.AddSingleton<IChangeSource>(static all =>
            ActivatorUtilities.CreateInstance<ClientSource>(all, all.GetRequiredService<IStreamStore>().Keys));

        services.AddSingleton<SubscriptionHealthCheck>().AddHealthChecks().AddCheck<SubscriptionHealthCheck>(SubscriptionHealthCheck.Name);
        services.AddSingleton<RemoteDelivery>().AddSingleton(new DeliveryChoice(HasReplica: false, typeof(RemoteDelivery)));
        services.AddSingleton<IGrainPropertiesProvider>(static all =>
            new DeliveryProperties(all.GetRequiredService<ImplicitBindings>(), all.GetRequiredService<DeliveryChoice>().HasReplica));
        services.AddSingleton(static all =>
            (ILifecycleParticipant<ISiloLifecycle>)all.GetRequiredService(all.GetRequiredService<DeliveryChoice>().Service));
    }
}

/// <summary>Where a silo reads the changes for its grains, and the service that delivers them.</summary>
/// <remarks>While it is paused, that service only records where subscriptions start.</remarks>
internal sealed record DeliveryChoice(bool HasReplica, Type Service, bool IsPaused = false);
