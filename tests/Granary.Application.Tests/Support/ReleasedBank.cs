using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Support;

/// <summary>Runs today's bank on the data of a release.</summary>
internal sealed class ReleasedBank : IAsyncDisposable
{
    private readonly TestSupport.Server _server = ReleasedShop.NewServer();

    public ReleasedBank(Fixture fixture)
    {
        fixture.ExtractTo(_server.Home);
        Instance = FixtureWebShop.AsShop(_server, Program, Cancellation);
    }

    public static string Program { get; } =
        Path.GetFullPath(Path.Combine(AppContext.BaseDirectory.Replace("Application.Tests", "TestBank"), "Granary.TestBank"));

    public ShopInstance Instance { get; }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Waits until a handler has booked an item, and returns all that it has booked.</summary>
    public static async Task<string> AwaitEntry(ShopInstance bank, string book, string account, string entry)
    {
        var entries = "";
        await Eventually.Holds($"{book}/{account} has {entry}", HasEntry, Generous, Cancellation);
        return entries;

        async Task<bool> HasEntry()
        {
            entries = await bank.Call(book, account);
            return entries.Split(' ').Contains(entry);
        }
    }

    /// <summary>Starts the bank, or restarts it.</summary>
    /// <param name="year">The year at whose beginning the bank's clock starts; null for the real time.</param>
    public async Task Start(int? year = null)
    {
        if (_server.IsRunning)
        {
            await ShopCluster.Stop(_server);
        }

        _server.Variables["BANK_YEAR"] = $"{year}";
        await _server.StartAgain(Cancellation);
    }

    public ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(_server.Log);
        return _server.DisposeAsync();
    }
}
