using System.Text.RegularExpressions;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The Application view on the shop. It ties the console's keys and formats to those of the providers.</summary>
public sealed class ApplicationTests(Browser browser) : ConsoleTest(browser)
{
    private static readonly TimeSpan ShortRetries = TimeSpan.FromMilliseconds(100);

    [Fact]
    public async Task The_shop_shows_its_silo_its_states_its_reminders_and_its_backlog()
    {
        await using var shop = await Shop.Start(Server, retryTime: TimeSpan.FromHours(1));
        await BreakShipping("bob");
        await shop.Order("bob");
        await shop.Order("bob");
        await shop.Post("/carts/<b>ann/tea");
        await shop.Post("/carts/<b>ann/tea");
        var reminder = $$"""{"StartAt":"{{DateTime.UtcNow.AddHours(1):O}}","Period":"00:01:00"}""";
        await Client.PutAsync("orleans/shop/reminders/00000001/cart%2F%3Cb%3Eann/expiry", reminder, cancellationToken: Cancellation);

        var page = await Open("#/application", Laptop);

        await Expect(Rows(page, "Silos")).ToHaveTextAsync([new Regex(@"^shop-0127.0.0.1:\d+shopActive\d+ s ago\d+ s ago$")]);
        await Expect(Rows(page, "Grain types").Filter(new() { HasText = "cart" })).ToHaveTextAsync(new Regex(@"^cartstateDefault2\d+ B$"));
        await Expect(Rows(page, "Reminders")).ToHaveTextAsync([new Regex(@"^cart/<b>annexpiry60 sin 5\d min")]);
        await Expect(Rows(page, "Queues")).ToHaveTextAsync([new Regex(@"^queue \dgranary-queues2\d+ B\d+ s ago$")]);

        await Expect(Rows(page, "Failing deliveries")).ToHaveTextAsync([new Regex("^orders/bobshipping/bob.*Exception")]);
        await Expect(Rows(page, "Subscriber classes").Filter(new() { HasText = "ShippingGrain" })).ToContainTextAsync("Failing");

        await Rows(page, "Queues").GetByRole(AriaRole.Link).ClickAsync();
        await Expect(Rows(page, "Entries").Filter(new() { HasText = "orders/bobOrder (“tea”, " })).ToHaveCountAsync(2);

        await Link(page, "Overview").ClickAsync();
        await Link(page, "cart").ClickAsync();
        await Link(page, "<b>ann").ClickAsync();
        await Expect(page.Locator(".json").First).ToContainTextAsync("Order");
        await Expect(page.GetByLabel("Differences").Locator(".new").Filter(new() { HasText = "500" })).ToHaveCountAsync(1);
    }

    [Fact]
    public async Task A_dead_letter_shows_its_exception_and_is_delivered_again_or_deleted()
    {
        await using var shop = await Shop.Start(Server, ShortRetries);
        var page = await OpenWithLetters(shop, "ann", "bob");
        var letters = Rows(page, "Dead letters of granary-queues");
        await Expect(letters.First).ToHaveTextAsync(new Regex(@"(?s)^orders/annOrder \(“tea”, \w{8}…\).*Exception.*\D\d+ s ago"));
        await Client.DeleteAsync(KeyRange.Prefix($"{Shop.States}shipping/"), cancellationToken: Cancellation);

        await Confirm(page, letters.Filter(new() { HasText = "orders/bob" }), "Delete");
        await Expect(letters).ToHaveCountAsync(1);
        await Confirm(page, letters, "Deliver again");

        await page.GetByText("There are no dead letters.").WaitForAsync();
        await Eventually.Holds("it is shipped", async () => await shop.Get("/orders/ann") != "[]", Generous, Cancellation);
        Assert.Equal("[]", await shop.Get("/orders/bob"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_console_returns_a_letter_to_the_same_queue_as_the_provider_and_with_the_same_charge()
    {
        await using var shop = await Shop.Start(Server, ShortRetries);
        var customers = Enumerable.Range(0, 10).Select(static index => $"customer-{index}").ToArray();
        var page = await OpenWithLetters(shop, customers);

        var byProvider = await EntriesOf(() => shop.Post("/failed-orders/retry"), customers.Length);
        await AwaitLetters(customers.Length);
        await page.ReloadAsync();
        var byConsole = await EntriesOf(RedeliverAll, customers.Length);

        Assert.Equal(byProvider, byConsole);
        Assert.True(byConsole.DistinctBy(static entry => entry[0]).Count() > 3);

        async Task RedeliverAll()
        {
            foreach (var customer in customers)
            {
                await Confirm(page, Rows(page, "Dead letters of granary-queues").Filter(new() { HasText = customer }), "Deliver again");
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_dead_silo_shows_whether_it_has_shut_down_or_crashed()
    {
        // A silo that starts at the address of another one declares it dead immediately.
        var port = LoopbackPorts.Take();
        await using var stopped = await Shop.Start(Server, ShortRetries, port);
        await stopped.Stop();
        await using var killed = await Shop.Start(Server, ShortRetries, port);
        await killed.Kill();
        await using var running = await Shop.Start(Server, ShortRetries, port);

        var page = await Open("#/application", Laptop);

        await Expect(Rows(page, "Silos")).ToHaveCountAsync(1);
        await Expect(Rows(page, "Dead silos")).ToHaveTextAsync(
            [new Regex(@"shopCrashed or cut off declared dead by shop-0\d.* ago\d.* ago$"), new Regex(@"shopShut down\d.* ago\d.* ago$")]);
    }

    /// <summary>The rows of a table's body.</summary>
    internal static ILocator Rows(IPage page, string table) =>
        page.GetByRole(AriaRole.Table, new() { Name = table, Exact = true }).Locator("tbody tr");

    internal static ILocator Link(IPage page, string name) => page.GetByRole(AriaRole.Link, new() { Name = name, Exact = true });

    private static async Task Confirm(IPage page, ILocator letter, string action)
    {
        await Button(letter, action).ClickAsync();
        await Button(Dialog(page), action).ClickAsync();
        await Expect(Dialog(page)).ToHaveCountAsync(0);
    }

    // The grain cannot read this state, so each delivery to it fails.
    private Task BreakShipping(string customer) => Put(($"{Shop.States}shipping/{customer}/state", "damaged"));

    private async Task<IPage> OpenWithLetters(Shop shop, params string[] customers)
    {
        foreach (var customer in customers)
        {
            await BreakShipping(customer);
            await shop.Order(customer);
        }

        await AwaitLetters(customers.Length);
        return await Open("#/application", Laptop);
    }

    private Task AwaitLetters(int count) => Eventually.Holds(
        $"there are {count} dead letters",
        async () => (await Client.RangeAsync(KeyRange.Prefix($"{Shop.Provider}dead/"), cancellationToken: Cancellation)).Count == count,
        Extended,
        Cancellation);

    // The queue and the hashes in the key of each new entry.
    private async Task<List<string>> EntriesOf(Func<Task> redeliver, int count)
    {
        var start = (await Client.RangeAsync("any", cancellationToken: Cancellation)).Revision + 1;
        await redeliver();
        var options = new WatchOptions { StartRevision = start, ExcludeDeletions = true };
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        deadline.CancelAfter(Generous);
        var entries = await Client.WatchAsync(KeyRange.Prefix(Shop.Provider), options, deadline.Token)
            .SelectMany(static update => update.Events)
            .Select(static change => (change.Value, Key: Regex.Match($"{change.Key}", @"/(\d+)/[0-9a-f]{32}-([0-9a-f]{16})-(\d+)$")))
            .Where(static entry => entry.Key.Success).Take(count).ToListAsync(deadline.Token);
        Assert.All(entries, static entry => Assert.Equal($"{entry.Value.Length}", entry.Key.Groups[3].Value));
        return [.. entries.Select(static entry => $"{entry.Key.Groups[1]} {entry.Key.Groups[2]}").Order()];
    }
}
