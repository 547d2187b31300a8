using System.Text.RegularExpressions;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The Application view on keys that the test writes: many, large, or not all readable.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ApplicationKeysTests(Browser browser) : ConsoleTest(browser)
{
    private const string Storage = "orleans/shop/storage/Default/";
    private const string Carts = $"{Storage}state/cart/";
    private const string Reminder = """{"StartAt":"2020-01-01T00:00:00Z","Period":"3.00:00:00"}""";

    // The browser logs the response that asks for a sign-in.
    private protected override bool Expects(string complaint) => complaint.Contains("status of 400", StringComparison.Ordinal);

    [Fact]
    public async Task Many_states_and_reminders_are_read_in_pages_and_searched_in_bounded_steps()
    {
        var ids = Enumerable.Range(0, 60_000).ToList();
        await Put([.. ids.Select(static id => ($"{Carts}{id:X}/state", "{}"))]);
        await Put([.. ids.Select(static id => ($"orleans/shop/reminders/{id:x8}/cart%2F{id}/expiry", Reminder))]);
        var page = await Open("#/application", Laptop);

        await Expect(Rows(page, "Grain types")).ToHaveTextAsync([new Regex(@"^cartstateDefault~?(5\d|6\d),\d{3}")]);
        await Expect(Rows(page, "Reminders")).ToHaveCountAsync(10);
        await Button(page, "Next page").ClickAsync();
        await Expect(Rows(page, "Reminders").First).ToContainTextAsync("cart/10expiry3 d 0 hin ");

        await page.GetByLabel("Find reminders").FillAsync("cart/59999");
        await page.GetByText("No match in these 50,011 keys.").WaitForAsync();
        await Button(page, "Next page").ClickAsync();
        await Expect(Rows(page, "Reminders")).ToHaveTextAsync([new Regex("^cart/59999")]);

        await Link(page, "cart").ClickAsync();
        await Expect(page.GetByLabel("Grain keys").GetByRole(AriaRole.Link)).ToHaveCountAsync(15);
        await page.GetByLabel("Key starts with").FillAsync("59999");
        await Link(page, "EA5F").ClickAsync();
        await page.GetByRole(AriaRole.Heading, new() { Name = "cart/EA5F" }).WaitForAsync();
    }

    [Fact]
    public async Task A_large_state_counts_once_with_its_chunks_and_shows_their_start_in_each_version()
    {
        await PutLarge(new string('a', 32), "earlier");
        await Client.DeleteAsync(KeyRange.Prefix($"{Storage}pieces/"), cancellationToken: Cancellation);
        await PutLarge(new string('b', 32), "later");
        var page = await Open("#/application", Laptop);

        await Expect(Rows(page, "Grain types")).ToHaveTextAsync(["cartstateDefault13.0 MiB"]);
        await Link(page, "cart").ClickAsync();
        await Link(page, "big").ClickAsync();
        await Expect(page.GetByLabel("Value as text")).ToHaveTextAsync("later");
        await Expect(page.GetByLabel("Differences")).ToContainTextAsync("+ later");
        await page.GetByText("version 1, 3.0 MiB").WaitForAsync();

        Task PutLarge(string id, string text) =>
            Put(($"{Storage}pieces/{id}/000", text), ($"{Carts}big/state", ""), ($"{Carts}big/pieces", $"{id} {3 << 20}"));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_user_sees_only_the_keys_that_they_may_read()
    {
        await Put(
            ($"{Carts}ann/state", "{}"), ($"{Carts}bob/state", "{}"), ($"{Storage}state/secret/1/state", "{}"),
            ("orleans/shop/reminders/0/secret%2F1/expiry", Reminder), ("orleans/shop/queues/secret/dead/1", ""),
            ("orleans/secret/storage/Default/state/cart/1/state", "{}"), ("orleans/shop/membership/silos/secret", """{"Status":3}"""));
        await Client.PutAsync("single", "", cancellationToken: Cancellation);
        await Users();
        var granted = await Tool.Etcdctl(
            Server, Cancellation, "--user=root:roots", "role", "grant-permission", "readers", "read", $"{Carts}ann/", "--prefix");
        Assert.Equal(0, granted.ExitCode);

        var page = await Open("#/application", Laptop);
        await SignIn(page, "ann", "anns");

        await Expect(Rows(page, "Grain types")).ToHaveTextAsync([new Regex(@"^cartstateDefault1\d\d B$")]);
        await Expect(page.GetByRole(AriaRole.Region, new() { Name = "Reminders" })).ToContainTextAsync("your roles do not permit reading");
        await page.GetByText("Without orleans/shop/model/, integer keys are hexadecimal").WaitForAsync();
        await Expect(page.GetByRole(AriaRole.Main)).Not.ToContainTextAsync("secret");
        await Expect(page.Locator(".failure")).ToHaveCountAsync(0);
        await Link(page, "cart").ClickAsync();
        await Expect(page.GetByLabel("Grain keys").GetByRole(AriaRole.Link)).ToHaveTextAsync(["ann"]);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_small_state_is_cleared_with_permission_to_write_only_its_key_and_the_notice()
    {
        await Put(($"{Carts}ann/state", "{}"));
        await Users();
        string[][] grants =
            [["read", "orleans/", "--prefix"], ["readwrite", $"{Carts}ann/state"], ["write", "orleans/shop/storage/!recovered"]];
        foreach (var grant in grants)
        {
            var granted = await Tool.Etcdctl(Server, Cancellation, ["--user=root:roots", "role", "grant-permission", "readers", .. grant]);
            Assert.Equal(0, granted.ExitCode);
        }

        var page = await Open("#/application", Laptop);
        await SignIn(page, "ann", "anns");
        await Link(page, "cart").ClickAsync();
        await Link(page, "ann").ClickAsync();

        await Button(page, "Clear").ClickAsync();
        await Button(Dialog(page), "Clear").ClickAsync();

        await Expect(Dialog(page)).ToHaveCountAsync(0);
        var left = await Tool.Etcdctl(Server, Cancellation, "--user=root:roots", "get", Carts, "--prefix");
        Assert.Equal((0, ""), (left.ExitCode, left.All.Trim()));
    }
}
