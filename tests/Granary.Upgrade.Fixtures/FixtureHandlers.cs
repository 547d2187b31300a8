namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.Handlers"/>: the backlog and the acknowledgements of the bank's handlers. A handler has taken the
/// payments of its stream before the first whose name starts with <c>held</c>. The queues still have all of them, and their receipts.
/// </summary>
public static class FixtureHandlers
{
    /// <summary>Makes the handlers fail on a held payment.</summary>
    public const string HoldVariable = "BANK_HOLDS";

    /// <summary>Its payments are one message, so only an acknowledgement records those that are handled.</summary>
    private const string BatchAccount = "batch";

    /// <summary>The payments of each account, in order.</summary>
    public static readonly IReadOnlyDictionary<string, string> Payments = new Dictionary<string, string>
    {
        ["handled"] = "a b",
        ["partly"] = "a b held-c d",
        [BatchAccount] = "a b held-c d",
        ["waiting"] = "held-a b",
    };

    /// <summary>Each account has three handlers: its own, that of its receipts, and one with an explicit subscription.</summary>
    public static readonly string[] Books = ["account", "receipts", "audit"];

    /// <summary>Returns the items that have taken effect in each handler.</summary>
    public static async Task<string[]> Read(ShopInstance bank)
    {
        List<string> lines = [];
        foreach (var account in Payments.Keys)
        {
            foreach (var book in Books)
            {
                lines.Add($"{book}/{account}: [{await bank.Call(book, account)}]");
            }
        }

        return [.. lines];
    }

    /// <summary>Starts the bank, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance bank, CancellationToken cancellationToken)
    {
        var server = bank.Server;
        FixtureWebShop.KeepDeliveredItems(server);
        server.Variables[HoldVariable] = "true";
        await server.StartAgain(cancellationToken);
        foreach (var (account, payments) in Payments)
        {
            await Pay(bank, account, payments.Split(' '));
        }

        foreach (var (account, payments) in Payments)
        {
            var handled = payments.Split("held")[0].TrimEnd();
            foreach (var book in Books)
            {
                await Eventually.Holds(
                    $"{book}/{account} has [{handled}]",
                    async () => await bank.Call(book, account) == handled,
                    TimeSpan.FromMinutes(1),
                    cancellationToken);
            }
        }

        var content = await Read(bank);
        var keys = await bank.ReadFolder("orleans/default/queues");
        await server.Stop(cancellationToken);
        var hasAcknowledgements = keys.Any(static one => one.Key.ToStringUtf8().Contains(".acks/", StringComparison.Ordinal));
        return hasAcknowledgements ? content : throw new InvalidOperationException("The queues have no acknowledgement.");
    }

    private static async Task Pay(ShopInstance bank, string account, string[] payments)
    {
        await bank.Call("subscribe-audit", account);
        if (account == BatchAccount)
        {
            await bank.Call("pay-batch", $"{account}/{string.Join(',', payments)}");
            return;
        }

        foreach (var payment in payments)
        {
            await bank.Call("pay", $"{account}/{payment}");
        }
    }
}
