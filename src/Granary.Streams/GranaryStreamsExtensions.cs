using Granary.Storage.Replicas;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Streams;

/// <summary>Adds the commit streams to a silo.</summary>
public static class GranaryStreamsExtensions
{
    private static readonly TimeSpan Never = TimeSpan.FromDays(3650);

    /// <summary>
    /// Adds the persistent stream providers that read the silo's <see cref="Replica"/>. The streams are read-only, deliver each commit in
    /// order and at least once, and can be rewound to any revision that has not been compacted. Subscriptions are kept in memory, so they
    /// do not outlive the silos.
    /// </summary>
    public static ISiloBuilder AddGranaryStreams(this ISiloBuilder silo)
    {
        // Uses the generated codecs, because the default serializer (reflection-based JSON) does not work under Native AOT.
        silo.AddMemoryGrainStorage(
            "PubSubStore",
            static (OptionsBuilder<MemoryGrainStorageOptions> store) =>
                store.Configure<Serializer>(static (options, serializer) => options.GrainStorageSerializer = new OrleansGrainStorageSerializer(serializer)));
        silo.Services.AddSingleton<WatchDemand>();
        AddProvider(
            silo, CommitStream.ProviderName, CommitStream.Of, WhenGrainsMaySubscribe, StreamPubSubType.ExplicitGrainBasedAndImplicit);
        AddProvider(silo, CommitStream.WatchProviderName, CommitStream.WatchesOf, static services => services.GetRequiredService<WatchDemand>().Begun, StreamPubSubType.ImplicitOnly);
        return silo;
    }

    private static Task WhenGrainsMaySubscribe(IServiceProvider services) =>
        services.GetService<GrainDemand>()?.Begun ?? Task.CompletedTask;

    private static void AddProvider(
        ISiloBuilder silo, string provider, Func<SiloAddress, StreamId> nameStream, Func<IServiceProvider, Task> begins, StreamPubSubType subscriptions) => silo.AddPersistentStreams(
        provider,
        (services, name) => new CommitQueueAdapter(
            name, services.GetRequiredService<Replica>(), nameStream(services.GetRequiredService<ILocalSiloDetails>().SiloAddress), begins(services)),
        streams =>
        {
            streams.Configure<StreamPullingAgentOptions>(options => options.Configure(static agent =>
            {
                agent.BatchContainerBatchSize = 1;
                agent.GetQueueMsgsTimerPeriod = TimeSpan.FromMilliseconds(10);

                // There is only one stream, and it must keep its subscribers while it is idle.
                agent.StreamInactivityPeriod = Never;
            }));
            streams.ConfigureStreamPubSub(subscriptions);
            streams.ConfigurePartitionBalancing(static (_, _) => new OwnQueueBalancer());
        });
}
