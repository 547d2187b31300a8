namespace Granary.Console.Tests;

/// <summary>The history of a key that does not exist.</summary>
public sealed class DeletedKeyTests(Browser browser) : ConsoleTest(browser)
{
    [Fact]
    public async Task A_deleted_key_shows_its_versions_until_they_are_compacted()
    {
        var page = await Open("#/keys?key=k", Laptop);
        await Assertions.Expect(page.GetByText("It has no earlier versions.")).ToBeVisibleAsync();

        await Put(("k", "first"));
        await Client.DeleteAsync("k", cancellationToken: Cancellation);
        await Put(("k", "second"));
        await Put(("k", "third"));
        await Client.DeleteAsync("k", cancellationToken: Cancellation);
        await Put(("other", "v"));
        await page.ReloadAsync();
        await Assertions.Expect(page.GetByText("It was deleted at revision 6.")).ToBeVisibleAsync();
        await Assertions.Expect(page.GetByLabel("Differences")).ToHaveTextAsync("− second + third");

        await Button(page, "Before its creation…").ClickAsync();
        await Assertions.Expect(page.GetByText("It was deleted at revision 3.")).ToBeVisibleAsync();
        await Assertions.Expect(page.GetByLabel("Differences")).ToContainTextAsync("+ first");

        await Client.CompactAsync(7, cancellationToken: Cancellation);
        await Button(page.Locator(".one-key"), "Show latest").ClickAsync();
        await Assertions.Expect(page.GetByText("no earlier versions since the compaction at revision 7")).ToBeVisibleAsync();
    }
}
