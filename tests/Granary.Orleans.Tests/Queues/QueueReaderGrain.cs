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

internal interface IForgetfulGrain : IGrainWithStringKey
{
    /// <summary>Subscribes for this activation, which does not resume its earlier subscriptions.</summary>
    Task Subscribe(StreamId stream);

    Task Deactivate();
}

internal interface ISavingReaderGrain : IGrainWithStringKey
{
    /// <summary>The items that have changed its state.</summary>
    Task<List<int>> Saved();

    Task SaveToken(StreamSequenceToken token);

    Task Deactivate();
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

internal sealed class ForgetfulGrain(QueueCluster cluster) : Grain, IForgetfulGrain
{
    public Task Subscribe(StreamId stream) => this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(stream)
        .SubscribeAsync((int item, StreamSequenceToken? _) => cluster.Receive(this.GetPrimaryKeyString(), item));

    public Task Deactivate()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }
}

/// <summary>Saves each item with its token, and resumes with that. It compares no tokens itself.</summary>
[ImplicitStreamSubscription(Namespace), ImplicitStreamSubscription(SecondNamespace)]
internal sealed class SavingReaderGrain(QueueCluster cluster) : Grain<SavedItems>, ISavingReaderGrain, IStreamSubscriptionObserver
{
    public const string Namespace = "saved-numbers";
    public const string SecondNamespace = "other-saved-numbers";

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>().ResumeAsync(Save, State.Token);

    public Task<List<int>> Saved() => Task.FromResult(State.Items.ToList());

    public Task SaveToken(StreamSequenceToken token)
    {
        State.Token = token;
        return WriteStateAsync();
    }

    public Task Deactivate()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    private async Task Save(int item, StreamSequenceToken? token)
    {
        await cluster.Receive(this.GetPrimaryKeyString(), item);
        State.Items = [.. State.Items, item];
        try
        {
            await SaveToken(token!);
        }
        catch
        {
            // The change is in memory, and perhaps in the store.
            DeactivateOnIdle();
            throw;
        }
    }
}

[GenerateSerializer]
internal sealed class SavedItems
{
    [Id(0)]
    public int[] Items { get; set; } = [];

    [Id(1)]
    public StreamSequenceToken? Token { get; set; }
}
