using Orleans;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Moving;

/// <summary>Sums the numbers of the stream that it has explicitly subscribed to.</summary>
public interface IListenerGrain : IGrainWithStringKey
{
    Task Subscribe();

    Task Publish(int number);

    Task<int> Sum();
}

public sealed class ListenerGrain : Grain<int>, IListenerGrain
{
    private IAsyncStream<int> Stream =>
        this.GetStreamProvider(MovingApplication.Streams).GetStream<int>("numbers", this.GetPrimaryKeyString());

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        foreach (var handle in await Stream.GetAllSubscriptionHandles())
        {
            await handle.ResumeAsync(Add);
        }
    }

    public Task Subscribe() => Stream.SubscribeAsync(Add);

    public Task Publish(int number) => Stream.OnNextAsync(number);

    public Task<int> Sum() => Task.FromResult(State);

    private Task Add(int number, StreamSequenceToken? token)
    {
        State += number;
        return WriteStateAsync();
    }
}
