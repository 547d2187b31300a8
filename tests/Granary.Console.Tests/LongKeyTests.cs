namespace Granary.Console.Tests;

/// <summary>Keys as long as those of Kubernetes, on a laptop's screen.</summary>
public sealed class LongKeyTests(Browser browser) : ConsoleTest(browser)
{
    private const string Pod = "/registry/pods/monitoring/kube-prometheus-stack-kube-state-metrics-5d6885d89b-";

    [Fact]
    public async Task The_hottest_keys_show_all_columns()
    {
        var page = await Open("#/usage", Laptop);
        var table = page.GetByRole(AriaRole.Table, new PageGetByRoleOptions { Name = "Hottest keys" });
        await Eventually.Holds(
            "the key is among the hottest",
            async () =>
            {
                await Put((Pod + new string('k', 200), "v"));
                return await table.IsVisibleAsync();
            },
            Generous,
            Cancellation);
        Assert.Equal(0, await table.EvaluateAsync<int>("table => table.parentElement.scrollWidth - table.parentElement.clientWidth"));
    }

    [Fact]
    public async Task Live_shows_the_end_of_each_key()
    {
        await Put((Pod + "x7k2p", "v"), (Pod + new string('k', 200) + "m4q9z", "v"));
        var page = await Open("#/live?from=1", Laptop);
        await AssertEndsAreVisible();
        await Button(page, Pod + "x7k2p").ClickAsync();
        await AssertEndsAreVisible();

        Task AssertEndsAreVisible() => Assert.AllAsync(["x7k2p", "m4q9z"], end => Assertions
            .Expect(page.GetByRole(AriaRole.Grid).GetByText(end))
            .ToBeInViewportAsync(new LocatorAssertionsToBeInViewportOptions { Ratio = 0.99f }));
    }
}
