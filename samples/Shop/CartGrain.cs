using Granary.Client;
using Granary.Orleans;
using Orleans.Streams;

namespace Granary.Samples.Shop;

internal interface ICartGrain : IGrainWithStringKey
{
    Task<string[]> Products();

    /// <summary>Returns false if the product has no price.</summary>
    Task<bool> TryAdd(string product, CancellationToken cancellationToken);

    /// <summary>Returns null if the cart is empty.</summary>
    Task<Order?> CheckOut();
}

/// <summary>A customer's cart. It publishes its order to a queue stream, and expires if it is abandoned.</summary>
internal sealed class CartGrain(IGranaryClient store, GranaryOutbox outbox, IConfiguration configuration)
    : SavingGrain<CartGrain.Cart>, ICartGrain
{
    public Task<string[]> Products() => Task.FromResult(State.Order?.Products ?? []);

    public async Task<bool> TryAdd(string product, CancellationToken cancellationToken)
    {
        var price = await store.GetAsync(ProductGrain.Prefix + product, cancellationToken);
        if (price is null || !uint.TryParse(price.Value.Span, out var cents))
        {
            return false;
        }

        State.ExpiresAt = DateTimeOffset.UtcNow + configuration.GetValue<TimeSpan>("Shop:CartLifetime");
        State.Order = new Order(Guid.NewGuid(), [.. State.Order?.Products ?? [], product], (State.Order?.Cents ?? 0) + cents);
        await Save();
        return true;
    }

    // One txn empties the cart and publishes its order.
    public async Task<Order?> CheckOut()
    {
        var order = State.Order;
        if (order is not null)
        {
            var streams = this.GetStreamProvider(GranaryQueueStreams.ProviderName);
            outbox.Add(streams.GetStream<Order>(ShippingGrain.Namespace, this.GetPrimaryKeyString()), order);
            State.Order = null;
            await Save();
        }

        return order;
    }

    [GenerateSerializer]
    internal sealed class Cart
    {
        [Id(0)]
        public Order? Order { get; set; }

        [Id(1)]
        public DateTimeOffset ExpiresAt { get; set; }
    }
}
