using System.Text.RegularExpressions;
using Microsoft.Playwright;

namespace Granary.Console.Tests;

/// <summary>The view of usage, limits and ranges.</summary>
public sealed class UsageTests(Browser browser) : ConsoleTest(browser)
{
    [Fact]
    public async Task It_drills_into_prefixes_and_changes_limits_and_ranges()
    {
        await Put(("app/<b>/1", "v"), ("app/<b>/2", "v"), ("z/1", "v"));
        var page = await Open("#/usage");
        await Rows(page, "Usage by prefix").GetByRole(AriaRole.Link, new LocatorGetByRoleOptions { Name = "app/" }).ClickAsync();
        await Assertions.Expect(Rows(page, "Usage by prefix").First).ToHaveTextAsync(new Regex("^app/<b>/220 B"));

        await Button(page, "Set a quota").ClickAsync();
        await Dialog(page).GetByLabel("Prefix").FillAsync("app/");
        await Dialog(page).GetByLabel("number of keys").FillAsync("many");
        await Button(Dialog(page), "Set").ClickAsync();
        await Assertions.Expect(Dialog(page)).ToContainTextAsync("not a whole number");
        await Dialog(page).GetByLabel("number of keys").FillAsync("5");
        await Button(Dialog(page), "Set").ClickAsync();
        await Assertions.Expect(Rows(page, "List of limits")).ToContainTextAsync(["2 of 5"]);
        await Button(page, "Remove").ClickAsync();
        await Button(Dialog(page), "Remove").ClickAsync();
        await Assertions.Expect(page.GetByText("No limits are set.")).ToBeVisibleAsync();

        await Button(page, "Split at a key").ClickAsync();
        await Dialog(page).GetByLabel("First key").FillAsync("m");
        await Button(Dialog(page), "Split").ClickAsync();
        await Assertions.Expect(Rows(page, "List of ranges")).ToContainTextAsync(["before m", "from m onward"]);
        await Button(page, "Merge with previous").ClickAsync();
        await Button(Dialog(page), "Merge").ClickAsync();
        await Assertions.Expect(Rows(page, "List of ranges")).ToContainTextAsync(["all keys"]);
    }

    private static ILocator Rows(IPage page, string table) => page.GetByRole(AriaRole.Table, new PageGetByRoleOptions { Name = table }).Locator("tbody tr");
}
