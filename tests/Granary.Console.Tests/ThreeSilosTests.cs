using System.Text.RegularExpressions;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The console of one of three instances that embed their store.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ThreeSilosTests(Browser browser) : ConsoleTest(browser)
{
    private protected override bool Expects(string complaint) => complaint.Contains("status of 503", StringComparison.Ordinal);

    [Fact]
    public async Task A_correction_reaches_every_silo_and_an_open_page_shows_that_one_has_crashed()
    {
        var (clients, peers) = (ThreeUrls(), ThreeUrls());
        await using Shop first = Member(0), second = Member(1), third = Member(2);
        Shop[] shops = [first, second, third];
        await Task.WhenAll(shops.Select(static shop => shop.SellTea()));
        await third.Post("/carts/ann/tea");
        var page = await Blank(Laptop);
        await page.GotoAsync($"{clients[0]}/console/#/application");
        await Expect(Rows(page, "Silos").Filter(new() { HasText = "Active" })).ToHaveCountAsync(3);

        await Link(page, "cart").ClickAsync();
        await Link(page, "ann").ClickAsync();
        await Button(page, "Correct").ClickAsync();
        var editor = Dialog(page).Locator("textarea");
        await editor.FillAsync((await editor.InputValueAsync()).Replace("tea", "rum", StringComparison.Ordinal));
        await Button(Dialog(page), "Save").ClickAsync();
        foreach (var shop in shops)
        {
            await Eventually.Holds("it has rum", async () => await shop.Get("/carts/ann") == """["rum"]""", Generous, Cancellation);
        }

        await Link(page, "Overview").ClickAsync();
        await Expect(Rows(page, "Silos")).ToHaveCountAsync(3);
        await third.Kill();
        await Rows(page, "Dead silos").WaitForAsync();
        await Expect(Rows(page, "Dead silos")).ToHaveTextAsync([new Regex("^shop-2.*Crashed or cut off")]);
        await Expect(Rows(page, "Silos")).ToHaveCountAsync(2);
        await page.CloseAsync();

        Shop Member(int index) => Shop.StartMember(index, Server.Home, clients[index], peers);
    }

    private static string[] ThreeUrls() => [.. Enumerable.Range(0, 3).Select(static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}")];
}
