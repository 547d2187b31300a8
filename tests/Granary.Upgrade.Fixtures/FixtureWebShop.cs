namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.WebApplication"/>: the <c>.granary</c> of an application with <c>UseGranary()</c>. It has what
/// <see cref="FixtureShop"/> has, a dead letter, and a backlog for the implicit and the explicit subscriptions to queues and to keys.
/// </summary>
public static class FixtureWebShop
{
    public const string Courier = "courier";
    public const string ParcelStream = "parcels";
    public const int Parcels = 5;
    public const string DeliveredStop = "delivered";
    public const string PendingStop = "pending";
    public const string DeliveredAddress = "addresses/delivered";
    public const string PendingAddress = "addresses/pending";

    private const string Queues = "Orleans__Streaming__granary-queues__";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>Makes the server's next start run the shop with the default name and directory.</summary>
    public static ShopInstance AsShop(Server server, string program, CancellationToken cancellationToken)
    {
        server.Flags.Add("--name=");
        server.Flags.Add("--data-dir=");
        server.Variables["Orleans__Endpoints__SiloPort"] = $"{LoopbackPorts.Take()}";
        server.Variables["Orleans__Endpoints__GatewayPort"] = "0";
        return new ShopInstance(server, program, cancellationToken);
    }

    public static async Task<string[]> Read(ShopInstance shop) => [.. await FixtureShop.Read(shop), await DeadLetters(shop)];

    /// <summary>Starts the shop, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance shop, CancellationToken cancellationToken)
    {
        var server = shop.Server;
        server.Variables[Queues + "ProviderType"] = "Granary";
        server.Variables[Queues + "RetryTime"] = "00:00:02";
        await server.StartAgain(cancellationToken);
        await FixtureShop.Fill(shop);
        await shop.Call("subscribe", Courier);
        await shop.Call("dispatch", $"{Courier}/nowhere");
        await shop.Call("dispatch", $"{Courier}/{DeliveredStop}");
        await shop.Put(DeliveredAddress);
        await shop.AwaitKey($"visited/{DeliveredStop}");
        await shop.AwaitKey($"noted/{DeliveredAddress}");
        await Eventually.Holds("a dead letter exists", async () => await DeadLetters(shop) != "", Timeout, cancellationToken);
        var content = await Read(shop);
        await server.Stop(cancellationToken);

        HoldQueues(server);
        await server.StartAgain(cancellationToken);
        await shop.Call("dispatch", $"{Courier}/{PendingStop}");
        for (var parcel = 0; parcel < Parcels; parcel++)
        {
            await shop.Call("publish", $"{ParcelStream}/{parcel}");
        }

        await server.Stop(cancellationToken);

        await StartPlain(server, cancellationToken);
        await shop.Order(FixtureShop.PendingOrder);
        await shop.Put(PendingAddress);
        var isDelivered = await shop.VersionOf($"visited/{PendingStop}") > 0;
        await server.Stop(cancellationToken);
        return isDelivered ? throw new InvalidOperationException("The queues have no backlog.") : content;
    }

    /// <summary>Makes the shop's subscribers fail. With the default retry time, their items stay in the queues.</summary>
    internal static void HoldQueues(Server server)
    {
        server.Variables.Remove(Queues + "RetryTime");
        server.Variables["SHOP_HOLDS"] = "true";
    }

    /// <summary>Makes the queues keep the items that they have delivered, for a required subscriber that is missing.</summary>
    internal static void KeepDeliveredItems(Server server)
    {
        server.Variables[Queues + "ProviderType"] = "Granary";
        server.Variables[Queues + "RequiredSubscribers__0"] = "MissingGrain";
    }

    /// <summary>Starts the plain server, which delivers nothing, on the shop's directory.</summary>
    internal static Task StartPlain(Server server, CancellationToken cancellationToken)
    {
        server.Program = null;
        server.Flags.Add("--name=default");
        server.Flags.Add("--data-dir=.granary/default");
        return server.StartAgain(cancellationToken);
    }

    private static Task<string> DeadLetters(ShopInstance shop) => shop.Call("dead-letters", "all");
}
