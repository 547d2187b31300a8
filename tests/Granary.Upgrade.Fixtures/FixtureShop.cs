namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data that <see cref="Fixture.Application"/> and <see cref="Fixture.WebApplication"/> share: grain state, also in chunks, reminders,
/// and the implicit subscriptions to orders.
/// </summary>
public static class FixtureShop
{
    public const string RemindedCart = "reminded";
    public const string ChunkedCart = "chunked";
    public const string DeliveredOrder = "delivered";
    public const string PendingOrder = "pending";

    private static readonly string[] Carts = ["small", ChunkedCart, RemindedCart];

    public static Task<string[]> Read(ShopInstance shop) => Task.WhenAll(Carts.Select(cart => shop.Call("describe", cart)));

    internal static async Task Fill(ShopInstance shop)
    {
        await Task.WhenAll(Carts.Select(cart => shop.Call("add", cart)));
        await shop.Call("attach", ChunkedCart);
        await shop.Call("remind", RemindedCart);
        await shop.Order(DeliveredOrder);
        await shop.AwaitOrder(DeliveredOrder);
        await shop.AwaitTick(RemindedCart);
    }
}
