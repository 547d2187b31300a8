namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.Scheduled"/>: payments that are due at the start of various years, with and without IDs. The content is
/// the payments that will arrive in each account, in order, each after its year.
/// </summary>
public static class FixtureScheduled
{
    public const string EarlyId = "early";
    public const string ReplaceableId = "rent/May 100%!";
    public const string CancelableId = "cancelable";

    /// <summary>The account whose payments <c>GranaryScheduler</c> has scheduled, and the one that has used its outbox.</summary>
    public static readonly string[] Producers = ["scheduler", "outbox"];

    private static readonly (int Year, string Text, string? Id)[] Payments =
    [
        (2080, "early", null),
        (2081, "early-with-id", EarlyId),
        (2082, "replacement", "replaced"),
        (2090, "late", null),
        (2091, "replaceable", ReplaceableId),
        (2092, "cancelable", CancelableId),
        (2099, "last", "last"),
    ];

    /// <summary>Schedules a payment in the account's own way.</summary>
    public static Task Schedule(ShopInstance bank, string account, int year, string text, string? id)
    {
        var query = id is null ? "" : QueryOf(id);
        return bank.Call(account == "outbox" ? "outbox-schedule" : "schedule", $"{account}/{text}/{year}{query}");
    }

    /// <summary>Cancels a payment in the account's own way.</summary>
    public static Task Cancel(ShopInstance bank, string account, string id) =>
        bank.Call(account == "outbox" ? "outbox-cancel" : "cancel", account + QueryOf(id));

    /// <summary>Starts the bank, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance bank, CancellationToken cancellationToken)
    {
        await bank.Server.StartAgain(cancellationToken);
        foreach (var account in Producers)
        {
            // These two must never arrive.
            await Schedule(bank, account, 2078, "replaced", "replaced");
            await Schedule(bank, account, 2079, "canceled", "canceled");
            await Cancel(bank, account, "canceled");
            foreach (var (year, text, id) in Payments)
            {
                await Schedule(bank, account, year, text, id);
            }
        }

        await bank.Server.Stop(cancellationToken);
        return [.. Payments.Select(static payment => $"{payment.Year} {payment.Text}")];
    }

    private static string QueryOf(string id) => $"?id={Uri.EscapeDataString(id)}";
}
