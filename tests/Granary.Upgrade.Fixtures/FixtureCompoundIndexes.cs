namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.CompoundIndexes"/>: loans with three indexes of tuples, whose items are strings, enums, times, integers,
/// decimals and nulls. The index of branch and number is unique, and ignores case.
/// </summary>
public static class FixtureCompoundIndexes
{
    // The key, branch, status, year, balance and number. The last line changes a loan.
    private static readonly string[] Loans =
    [
        "ann/North/Open/2020/1500.50/1",
        "bob/North/Open/2024/-20.25/2",
        "cy/North/Open/2022/99.99/3",
        "dan/Northeast/Open/1965/100/1",
        "eve/South/Repaid/2021/0/1",
        "fay/South/Open/2023/7",
        "gus/South/Open/2025/8",
        "cy/North/Repaid/2022/0/3",
    ];

    private static readonly string[] Queries =
    [
        "newest/North/Open", "newest/North/Repaid", "newest/South/Open", "since/North/Open/2021", "branch/North", "number/nORTH/2",
        "number/South/1", "number/South/2", "balance/Open/-100/100", "balance/Open/100/2000",
    ];

    /// <summary>Returns the results of queries, and the entries with their revisions, which a rebuild would change.</summary>
    public static async Task<string[]> Read(ShopInstance bank)
    {
        List<string> lines = [];
        foreach (var query in Queries)
        {
            lines.Add($"{query}: [{await IndexQueries.Call(bank, "loans", query)}]");
        }

        return [.. lines, .. await IndexQueries.Entries(bank)];
    }

    /// <summary>Starts the bank, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance bank, CancellationToken cancellationToken)
    {
        await bank.Server.StartAgain(cancellationToken);
        foreach (var loan in Loans)
        {
            await bank.Call("save-loan", loan);
        }

        var content = await Read(bank);
        await bank.Server.Stop(cancellationToken);
        return content;
    }
}
