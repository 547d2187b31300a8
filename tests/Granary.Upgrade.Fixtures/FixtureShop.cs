namespace Granary.Upgrade.Fixtures;

/// <summary>The data of <see cref="Fixture.Application"/>: grain state, also in chunks, reminders, and two subscriptions.</summary>
public static class FixtureShop
{
    public const string RemindedCart = "reminded";
    public const string ChunkedCart = "chunked";
    public const string DeliveredOrder = "delivered";
    public const string PendingOrder = "pending";

    private static readonly string[] Carts = ["small", ChunkedCart, RemindedCart];

    public static Task<string[]> Read(ShopInstance shop) => Task.WhenAll(Carts.Select(cart => shop.Call("describe", cart)));

    /// <summary>Starts the shop, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance shop, CancellationToken cancellationToken)
    {
        await shop.Server.StartAgain(cancellationToken);
        await Fill(shop, serviceId: "granary");
        var content = await Read(shop);
        await shop.Server.Stop(cancellationToken);

        // The plain server delivers nothing.
        shop.Server.Program = null;
        await shop.Server.StartAgain(cancellationToken);
        await shop.Order(PendingOrder);
        await shop.Server.Stop(cancellationToken);
        return content;
    }

    internal static async Task Fill(ShopInstance shop, string serviceId)
    {
        await Task.WhenAll(Carts.Select(cart => shop.Call("add", cart)));
        await shop.Call("attach", ChunkedCart);
        await shop.Call("remind", RemindedCart);
        await shop.AwaitSubscriptions(serviceId);
        await shop.Order(DeliveredOrder);
        await shop.AwaitOrder(DeliveredOrder);
        await shop.AwaitTick(RemindedCart);
    }
}
