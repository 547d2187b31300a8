namespace Granary.Upgrade.Fixtures;

/// <summary>The data of <see cref="Fixture.Expiries"/>: sessions whose states expire at the start of 2080, of 2090, or never.</summary>
public static class FixtureExpiries
{
    public const string Early = "early";
    public const string Late = "late";

    /// <summary>The release has moved its time from 2080 to 2090.</summary>
    public const string Extended = "extended";

    public const string Endless = "endless";

    private static readonly string[] Sessions = [Early, Late, Extended, Endless];

    public static Task<string[]> Read(ShopInstance bank) =>
        Task.WhenAll(Sessions.Select(async session => $"{session}: {await bank.Call("session", session)}"));

    /// <summary>Starts the bank, fills it and stops it. Returns the content.</summary>
    internal static async Task<string[]> Write(ShopInstance bank, CancellationToken cancellationToken)
    {
        await bank.Server.StartAgain(cancellationToken);
        await bank.Call("open-session", $"{Early}/2080");
        await bank.Call("open-session", $"{Late}/2090");
        await bank.Call("open-session", $"{Extended}/2080");
        await bank.Call("open-session", $"{Extended}/2090");
        await bank.Call("open-session", Endless);
        var content = await Read(bank);
        await bank.Server.Stop(cancellationToken);
        return content;
    }
}
