using System.Text.RegularExpressions;
using Granary.Protos.Admin;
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

    [Fact]
    public async Task A_quota_takes_units_keeps_its_other_maximum_and_can_be_edited()
    {
        var page = await Open("#/usage", Laptop);
        var (keys, size) = (page.GetByLabel("number of keys"), page.GetByLabel("Maximum bytes"));
        await Button(page, "Set a quota").ClickAsync();
        await Dialog(page).GetByLabel("Prefix").FillAsync("app/");
        foreach (var text in (string[])["50.000", "1,5GB", "1.500MB", "0", "-1", "99999PiB"])
        {
            await Submit(size, text);
            await Assertions.Expect(Dialog(page).GetByRole(AriaRole.Alert)).ToContainTextAsync($"\"{text}\" is");
        }

        await Submit(size, "100MB");
        await AssertQuota(0, 100_000_000);

        await Button(page, "Set a quota").ClickAsync();
        await Dialog(page).GetByLabel("Prefix").FillAsync("app/");
        await Submit(keys, "50,000");
        await AssertQuota(50_000, 100_000_000);

        await Assertions.Expect(Rows(page, "List of limits")).ToContainTextAsync(["of 50,000"]);
        await Button(page, "Edit").ClickAsync();
        await Assertions.Expect(keys).ToHaveValueAsync("50000");
        await Assertions.Expect(size).ToHaveValueAsync("100MB");
        await keys.ClearAsync();
        await Submit(size, "1.5 gib");
        await AssertQuota(0, 3L << 29);

        await Button(page, "Set a quota").ClickAsync();
        await Submit(keys, "7");
        await Assertions.Expect(Dialog(page).Last).ToContainTextAsync("beyond 7 keys");
        Assert.Single(await Limits());
        await Button(page, "Limit all keys").ClickAsync();
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
        Assert.Contains(await Limits(), static limit => limit is { Prefix.IsEmpty: true, MaxKeys: 7 });

        async Task Submit(ILocator field, string text)
        {
            await field.FillAsync(text);
            await Button(Dialog(page), "Set").ClickAsync();
        }

        async Task AssertQuota(long maxKeys, long maxBytes)
        {
            await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
            Assert.Equal([(maxKeys, maxBytes)], (await Limits()).Select(static limit => (limit.MaxKeys, limit.MaxBytes)));
        }
    }

    private async Task<IEnumerable<Limit>> Limits() =>
        (await new KeyspaceAdmin.KeyspaceAdminClient(Server.Channel).LimitListAsync(
            new LimitListRequest(), cancellationToken: Cancellation))
        .Limits.Select(static status => status.Limit);

    private static ILocator Rows(IPage page, string table) => page.GetByRole(AriaRole.Table, new PageGetByRoleOptions { Name = table }).Locator("tbody tr");
}
