using Granary.Orleans.Tests.Queues;
using Orleans.Streams;

namespace Granary.Orleans.Tests.OneTxn;

internal interface ITillGrain : IGrainWithStringKey
{
    /// <summary>The items in its state, and then those in a field that follows the state.</summary>
    Task<(int[] Stored, int[] InField)> Items();

    Task Subscribe(StreamId stream);
}

[GenerateSerializer]
internal sealed class Till
{
    [Id(0)]
    public List<int> Items { get; set; } = [];

    [Id(1)]
    public string? Name { get; set; }
}

/// <summary>Keeps each number, and publishes it to the reader of its key. A text is its name, and the empty one clears it.</summary>
[ImplicitStreamSubscription(Namespace), ImplicitStreamSubscription(SecondNamespace)]
internal sealed class TillGrain(QueueCluster cluster, GranaryOutbox outbox)
    : Grain<Till>, ITillGrain, IQueueHandler<int>, IQueueHandler<string>
{
    public const string Namespace = "till";
    public const string SecondNamespace = "second-till";

    /// <summary>From this number on, each is published to a stream of its own.</summary>
    public const int FannedOut = 1000;

    /// <summary>At this number, it unsubscribes from the stream.</summary>
    public const int Last = -999;

    private List<int> _copy = [];

    private IStreamProvider Streams => this.GetStreamProvider(GranaryQueueStreams.ProviderName);

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _copy = [.. State.Items];
        return Task.CompletedTask;
    }

    public Task<(int[] Stored, int[] InField)> Items() => Task.FromResult((State.Items.ToArray(), _copy.ToArray()));

    public Task Subscribe(StreamId stream) => Streams.GetStream<int>(stream).SubscribeHandlerAsync(this);

    public async Task HandleAsync(int item, StreamId stream)
    {
        State.Items.Add(item);
        _copy.Add(item);
        outbox.Add(Streams.GetStream<int>(QueueCluster.Implicit, item < FannedOut ? this.GetPrimaryKeyString() : $"{item}"), item);
        if (item == Last && await Streams.GetStream<int>(stream).GetAllSubscriptionHandles() is [var handle])
        {
            await handle.UnsubscribeAsync();
        }

        await cluster.OnItem("till", item);
    }

    public Task HandleAsync(string item, StreamId stream)
    {
        State.Name = item;
        _copy = item == "" ? [] : _copy;
        return item == "" ? ClearStateAsync() : WriteStateAsync();
    }
}
