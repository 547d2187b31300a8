namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.Handles"/> and <see cref="Fixture.HostedHandles"/>: a grain whose state has the handle of a subscription
/// to keys and a token, and the checkpoints of the implicit subscriptions. Each subscription has undelivered changes.
/// </summary>
public static class FixtureHandles
{
    public const string PriceList = "list";
    public const string DeliveredPrice = "prices/delivered";
    public const string PendingPrice = "prices/pending";
    public const string DeliveredOrder = "16";

    /// <summary>Both the key of this order and a key below it have an undelivered change.</summary>
    public const string PendingOrder = "17";

    public static async Task<string[]> Read(ShopInstance shop) => [await shop.Call("following", PriceList)];

    /// <summary>Starts the shop, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance shop, CancellationToken cancellationToken)
    {
        var server = shop.Server;
        await server.StartAgain(cancellationToken);
        await shop.Call("follow", PriceList);
        await shop.Put(DeliveredPrice);
        await shop.AwaitKey($"listed/{DeliveredPrice}");
        await shop.Order(DeliveredOrder);
        await shop.Order($"{DeliveredOrder}/state");
        await shop.AwaitOrder(DeliveredOrder);
        await shop.AwaitKey($"amended/{DeliveredOrder}");
        var content = await Read(shop);
        await server.Stop(cancellationToken);

        await FixtureWebShop.StartPlain(server, cancellationToken);
        await shop.Put(PendingPrice);
        await shop.Order(PendingOrder);
        await shop.Order($"{PendingOrder}/state");
        await server.Stop(cancellationToken);
        return content;
    }
}
