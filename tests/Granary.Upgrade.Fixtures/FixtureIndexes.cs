namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.Indexes"/>: customers with a unique index of their addresses and an index of their tags. Each has
/// published a parcel through its outbox, which is not yet delivered.
/// </summary>
public static class FixtureIndexes
{
    public const string Variable = "SHOP_INDEXES";

    public static readonly string[] Customers = ["ann", "bob", "cy"];

    /// <summary>Returns the results of queries, and the entries with their revisions, which a rebuild would change.</summary>
    public static async Task<string[]> Read(ShopInstance shop)
    {
        List<string> lines = [];
        foreach (var query in (string[])["email/ann@example.com", "email/bob@example.com", "email/cy@example.com", "tag/new", "tag/gold"])
        {
            lines.Add($"{query}: {await Find(shop, query)}");
        }

        return [.. lines, .. await IndexQueries.Entries(shop)];
    }

    /// <summary>Starts the shop, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance shop, CancellationToken cancellationToken)
    {
        var server = shop.Server;
        FixtureWebShop.HoldQueues(server);
        await server.StartAgain(cancellationToken);
        await shop.Call("register", "ann/ann@example.com,gold,new");
        await shop.Call("register", "bob/bob@example.com,gold");
        await server.Stop(cancellationToken);

        // The build indexes those two, and its own write the third.
        server.Variables[Variable] = "true";
        await server.StartAgain(cancellationToken);
        await Find(shop, "email/ann@example.com");
        await Find(shop, "tag/gold");
        await shop.Call("register", "cy/cy@example.com,new");
        var content = await Read(shop);
        var parcels = await Task.WhenAll(Customers.Select(customer => shop.Call("parcels", customer)));
        await server.Stop(cancellationToken);
        return parcels.All(static count => count == "0") ? content : throw new InvalidOperationException("The queues have no backlog.");
    }

    private static Task<string> Find(ShopInstance shop, string query) => IndexQueries.Call(shop, "find", query);
}
