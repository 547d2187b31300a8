using Orleans;
using Orleans.Runtime;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Orleans.Tests.Queues;

internal interface IQueueReaderGrain : IGrainWithStringKey
{
    /// <summary>Subscribes, and then runs the cluster's hook in the same turn. Returns the ID of the subscription.</summary>
    Task<Guid> Subscribe(StreamId stream);

    Task Unsubscribe(StreamId stream);
}

[ImplicitStreamSubscription(QueueCluster.Implicit)]
internal sealed class ImplicitReaderGrain(QueueCluster cluster) : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<int>().ResumeAsync((int item, StreamSequenceToken? _) => cluster.Receive(this.GetPrimaryKeyString(), item));
}

internal sealed class QueueReaderGrain(QueueCluster cluster) : Grain, IQueueReaderGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>().ResumeAsync(Receive);

    public async Task<Guid> Subscribe(StreamId stream)
    {
        var handle = await Open(stream).SubscribeAsync(Receive);
        await cluster.AfterSubscribe();
        return handle.HandleId;
    }

    public async Task Unsubscribe(StreamId stream) => await (await Open(stream).GetAllSubscriptionHandles()).Single().UnsubscribeAsync();

    private IAsyncStream<int> Open(StreamId stream) => this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(stream);

    private Task Receive(int item, StreamSequenceToken? token) => cluster.Receive(this.GetPrimaryKeyString(), item);
}
