using System.Text.RegularExpressions;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>Correcting states, searching indexes and redelivering letters, on a separate store.</summary>
public sealed class OperationTests(Browser browser) : ConsoleTest(browser)
{
    private const string Cart = $"{Shop.States}cart/ann/state";

    [Fact]
    public async Task A_state_is_checked_and_its_grain_and_index_follow_a_correction_and_a_clear()
    {
        await using var shop = await Shop.Start(Server, TimeSpan.FromHours(1));
        await shop.Post("/carts/ann/tea");
        var hash = global::Orleans.Runtime.GrainId.Parse("cart/ann").GetUniformHashCode();
        await Put(($"orleans/shop/reminders/{hash:x8}/cart%2Fann/nudge", "{}"));
        var page = await Open("#/application", Laptop);
        await Expect(Rows(page, "Indexes").Filter(new() { HasText = "cents" })).ToContainTextAsync("Complete");
        await Link(page, "cents").ClickAsync();
        await page.GetByLabel("Find by value").FillAsync("25");
        await page.GetByText("No entry matches.").WaitForAsync();
        await page.GetByLabel("Find by value").FillAsync("250");
        await Expect(Rows(page, "Index entries")).ToHaveTextAsync(["cart/ann250"]);
        await Link(page, "cart/ann").ClickAsync();
        await Expect(Rows(page, "Reminders")).ToContainTextAsync("nudge");

        await Button(page, "Correct").ClickAsync();
        var editor = Dialog(page).Locator("textarea");
        var stored = await editor.InputValueAsync();
        await editor.FillAsync(stored.Replace("\"Cents\": 250", "\"Cents\": \"many\"", StringComparison.Ordinal));
        await Button(Dialog(page), "Save").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("cannot use this value as Cart");
        await editor.FillAsync(stored.Replace("\"Cents\": 250", "\"Cents\": 12.99", StringComparison.Ordinal));
        await Button(Dialog(page), "Save").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("Order.Cents takes a whole number");
        await editor.FillAsync(Regex.Replace(stored, "\"Cents\": 250", "\"Cents\": 900").Replace("tea", "rum", StringComparison.Ordinal));
        await Button(Dialog(page), "Save").ClickAsync();
        await Responds("/carts/ann", """["rum"]""");
        await Responds("/carts?minCents=800", """{"ann":900}""");

        await page.GotoAsync(AddressOf($"#/keys?key={Cart}"));
        await Button(page, "Delete").ClickAsync();
        await Button(Dialog(page), "Clear").ClickAsync();
        await Responds("/carts/ann", "[]");
        await Responds("/carts?minCents=0", "{}");

        Task Responds(string path, string json) => Eventually.Holds(json, async () => await shop.Get(path) == json, Generous, Cancellation);
    }

    [Fact]
    public async Task Dead_letters_are_counted_searched_and_redelivered_and_an_absent_subscriber_is_named()
    {
        await using var shop = await Shop.Start(Server, TimeSpan.FromMilliseconds(100));
        await Put(($"{Shop.States}shipping/ann/state", "damaged"), ("orleans/shop/subscribers/old", """{"Class":"Old","Patterns":[]}"""));
        await shop.Order("ann");
        await shop.Post("/carts/ann/tea");
        await shop.Order("ann");
        await Eventually.Holds(
            "both orders have failed", async () => Regex.Count(await shop.Get("/failed-orders"), "cents") == 2, Extended, Cancellation);
        var page = await Open("#/application", Laptop);
        await page.GetByText("2 letters in total").WaitForAsync();
        await Expect(Rows(page, "Subscriber classes").First).ToHaveTextAsync("OldAbsent");
        await Expect(Rows(page, "Subscriber classes").Filter(new() { HasText = "ShippingGrain" })).ToContainTextAsync("Running");
        var origins = await Client.RangeAsync(KeyRange.Prefix("orleans/shop/membership/origins/"), cancellationToken: Cancellation);
        Assert.Contains("\"HeartbeatTimeoutSeconds\":90", origins.KeyValues.Single().Value.ToString(), StringComparison.Ordinal);

        var letters = Rows(page, "Dead letters of granary-queues");
        await page.GetByLabel("Search Dead letters").FillAsync("xception");
        await Button(page, "Deliver matches again").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("Found 0 letters");
        await Expect(Button(Dialog(page), "Deliver again")).ToBeDisabledAsync();
        await Button(Dialog(page), "Cancel").ClickAsync();
        await page.GetByLabel("Search Dead letters").FillAsync("cents: 500 ");
        await Expect(letters).ToHaveCountAsync(1);
        await letters.Locator("summary").First.ClickAsync();
        await Expect(letters).ToContainTextAsync("Cents: 500");
        await Expect(letters).ToContainTextAsync("shipping/ann");
        await Client.DeleteAsync(KeyRange.Prefix($"{Shop.States}shipping/"), cancellationToken: Cancellation);
        await Button(page, "Deliver matches again").ClickAsync();
        await Button(Dialog(page), "Deliver again").ClickAsync();
        await page.GetByText("1 letter in total").WaitForAsync();
        await Eventually.Holds("it is shipped", async () => await shop.Get("/orders/ann") != "[]", Generous, Cancellation);

        // By its key, this entry alone exceeds the limit. Without a silo, it stays.
        await shop.Kill();
        await Put([.. Enumerable.Range(0, 8).Select(static queue => ($"{Shop.Provider}{queue}/a-0000000000000000-999999999", ""))]);
        await page.GetByLabel("Search Dead letters").FillAsync("");
        await Button(page, "Deliver all again").ClickAsync();
        await Button(Dialog(page), "Deliver again").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("A full queue has refused 1 letter");
    }

    [Fact]
    public async Task A_move_shows_its_progress_and_prevents_a_clear()
    {
        await Put((Cart, "{}"), ("orleans/shop/move/record", """{"Providers":{"storage/Default":{"Content":{"Count":7}}}}"""));
        var page = await Open("#/application", Laptop);
        await Expect(Rows(page, "Move")).ToHaveTextAsync(["storage/DefaultMoving17"]);

        await Link(page, "cart").ClickAsync();
        await Link(page, "ann").ClickAsync();
        await Button(page, "Clear").ClickAsync();
        await Button(Dialog(page), "Clear").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("takes part in a move");
    }
}
