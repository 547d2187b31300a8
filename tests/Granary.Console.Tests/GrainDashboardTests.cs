using System.Collections.Concurrent;

namespace Granary.Console.Tests;

/// <summary>The Orleans dashboard on a server without authentication.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class GrainDashboardTests(Browser browser) : ConsoleTest(browser)
{
    // The text that each page shows once its data has loaded. The lifecycle is drawn by a library that uses inline styles.
    private static readonly (string Link, string Shown)[] Pages =
    [
        ("Grains", "KeyRangeGrain"), ("Grain Details", "Only non generic grains are supported"), ("Silos", "Silo Health"), ("Lifecycle", "BecomeActive (19999) (start)"),
        ("Reminders", "Reminders Count"), ("Preferences", "System Grains"), ("Overview", "Cluster Profiling"),
    ];

    private protected override string[] Flags => ["--engine", "memory", "--enable-grain-dashboard"];

    [Fact]
    public async Task It_opens_from_the_console_shows_the_grains_and_calls_no_other_host()
    {
        await Client.PutAsync("a", "1", cancellationToken: Cancellation);
        var page = await Open("#/cluster");
        var called = new ConcurrentQueue<string>();
        page.Context.Request += (_, request) => called.Enqueue(request.Url);
        var dashboard = await page.RunAndWaitForPopupAsync(() => GrainDashboard(page).ClickAsync());
        foreach (var (link, shown) in Pages)
        {
            await dashboard.GetByRole(AriaRole.Link, new PageGetByRoleOptions { Name = link, Exact = true }).ClickAsync();
            await dashboard.GetByText(shown).First.WaitForAsync();
        }

        await Eventually.Holds(
            "it asks for its figures",
            () => Task.FromResult(called.Contains($"{Server.Address}/console/grains/ClusterStats")),
            Generous,
            Cancellation);
        Assert.All(called, url => Assert.True(url.StartsWith(Server.Address + "/", StringComparison.Ordinal) || url.StartsWith("data:", StringComparison.Ordinal), url));
    }
}
