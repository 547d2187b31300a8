using Microsoft.Playwright;

namespace Granary.Console.Tests;

/// <summary>The Streams view, on a server whose grains fail while the key <c>failing</c> exists.</summary>
public sealed class StreamsTests(Browser browser) : ConsoleTest(browser)
{
    private const string Project = "Granary.Streams.Tests";

    private protected override string Program =>
        Path.Combine(AppContext.BaseDirectory.Replace("Granary.Console.Tests", Project, StringComparison.Ordinal), Project);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_failing_subscriber_shows_its_error_until_its_revision_is_skipped()
    {
        await Put(("failing", ""), ("events/<b>/1", ""));
        var page = await Open("#/streams");
        var rows = page.GetByRole(AriaRole.Row);
        var row = rows.Filter(new LocatorFilterOptions { HasText = "journal/<b>" });
        await Button(row, "Skip revision").WaitForAsync();
        await Assertions.Expect(row).ToContainTextAsync("The test makes this handler fail.");

        await page.GetByLabel("Subscriber starts with").FillAsync("journal/<");
        await Assertions.Expect(rows).ToHaveCountAsync(2);
        await Button(row, "Skip revision").ClickAsync();
        await Button(Dialog(page), "Skip").ClickAsync();
        await page.GetByText("No subscriber starts with this.").WaitForAsync();
    }
}
