using Granary.Storage.Replicas;
using Granary.Streams.Delivery;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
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
        silo.Services.AddKeyedSingleton<IStreamProvider, WatchStreamProvider>(CommitStream.ProviderName);
        silo.Services.AddSingleton<CommitFanOut>().AddSingleton<IChangeSource, ReplicaSource>();
        silo.Services.AddSingleton<StreamReaders>().AddSingleton<SubscriptionMetrics>().AddSingleton<RunningAgent>();
        return silo;
    }

    /// <summary>
    /// Lets an Orleans client of a Granary cluster subscribe to keys and prefixes. Its subscriptions are not stored, and end with it.
    /// </summary>
    public static IClientBuilder AddGranaryStreams(this IClientBuilder client) => GranaryStreamsClientExtensions.AddGranaryStreams(client);
}
