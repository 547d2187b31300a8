using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Samples.Shop;

internal interface IShippingGrain : IGrainWithStringKey
{
    Task<List<Order>> Shipped();
}

/// <summary>Receives a customer's orders from their queue stream.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class ShippingGrain : SavingGrain<List<Order>>, IShippingGrain, IStreamSubscriptionObserver
{
    public const string Namespace = "orders";

    public Task<List<Order>> Shipped() => Task.FromResult(State);

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Order>().ResumeAsync(Ship);

    private async Task Ship(Order order, StreamSequenceToken? token)
    {
        // Delivery is at least once.
        if (!State.Exists(shipped => shipped.Id == order.Id))
        {
            State.Add(order);
            await Save();
        }
    }
}
