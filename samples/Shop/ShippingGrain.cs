using Granary.Orleans;

namespace Granary.Samples.Shop;

internal interface IShippingGrain : IGrainWithStringKey
{
    Task<List<Order>> Shipped();
}

/// <summary>Receives each of a customer's orders from their queue stream, exactly once.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class ShippingGrain : Grain<List<Order>>, IShippingGrain, IQueueHandler<Order>
{
    public const string Namespace = "orders";

    public Task<List<Order>> Shipped() => Task.FromResult(State);

    public Task HandleAsync(Order item, StreamId stream)
    {
        State.Add(item);
        return Task.CompletedTask;
    }
}
