using Granary.Streams.Delivery;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Granary.Streams.Hosting;

/// <summary>The streams of the store's silo: those of its watch hubs, and the cursors of Orleans clients and of an application.</summary>
internal static class ReplicaStreams
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddKeyedSingleton<IStreamProvider, WatchStreamProvider>(CommitStream.ProviderName);
        services.AddSingleton<CommitFanOut>().AddSingleton<IChangeSource, ReplicaSource>();
        services.AddSingleton<StreamReaders>().AddSingleton<SubscriptionMetrics>().AddSingleton<RunningAgent>();
    }
}
