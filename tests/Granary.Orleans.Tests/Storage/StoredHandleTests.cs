using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Storage;

/// <summary>A stream and a subscription's handle work after a read, and Orleans' own serializer reads them too.</summary>
public sealed class StoredHandleTests(BothServers servers)
{
    [Fact]
    public async Task A_stream_and_a_handle_are_connected_to_their_provider()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var stream = cluster.Stream<int>("a");
        var handle = await stream.SubscribeAsync(static (_, _) => Task.CompletedTask);
        var (ours, orleans) = (StateSerializers.Of(cluster.Services), cluster.Services.GetRequiredService<IGrainStorageSerializer>());
        var saved = new Subscribed { Stream = stream, Handle = handle };

        Subscribed[] all = [Pass(ours, ours), Pass(ours, orleans), Pass(orleans, ours)];

        Assert.All(all, read => Assert.Equal((handle.HandleId, stream.StreamId), (read.Handle!.HandleId, read.Handle.StreamId)));
        await all[0].Stream!.OnNextAsync(1);
        await cluster.AwaitItem("a", 1);
        await all[0].Handle!.UnsubscribeAsync();

        Subscribed Pass(IGrainStorageSerializer writer, IGrainStorageSerializer reader) =>
            reader.Deserialize<Subscribed>(writer.Serialize(saved))!;
    }

    internal sealed class Subscribed
    {
        public IAsyncStream<int>? Stream { get; set; }

        public StreamSubscriptionHandle<int>? Handle { get; set; }
    }
}
