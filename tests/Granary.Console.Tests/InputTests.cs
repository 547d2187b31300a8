using System.Text.Json;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The console keeps what a user has typed, and does nothing else with it than the user expects.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class InputTests(Browser browser) : ConsoleTest(browser)
{
    private protected override bool Expects(string complaint) => complaint.Contains("responded with a status of", StringComparison.Ordinal);

    [Fact]
    public async Task Enter_applies_the_revision_and_the_separator()
    {
        await Put(("a:b", "old"));
        await Put(("a:b", "new"));
        var page = await Open("#/keys");
        await Row(page, "a:b").WaitForAsync();

        await Enter("Revision", "2");
        await page.GetByText("as of revision 2", new() { Exact = true }).WaitForAsync();
        await Enter("Separator", ":");
        await Row(page, "▸a:").WaitForAsync();
        await Row(page, "▸a:").ClickAsync();

        await Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveCountAsync(2);
        await Expect(page).ToHaveURLAsync(AddressOf("#/keys?sep=%3A&rev=2"));

        async Task Enter(string field, string text)
        {
            await page.GetByRole(AriaRole.Textbox, new() { Name = field }).FillAsync(text);
            await page.Keyboard.PressAsync("Enter");
        }
    }

    [Theory]
    [InlineData("Close")]
    [InlineData("Cancel")]
    [InlineData("back")]
    [InlineData("reload")]
    public async Task Leaving_the_editor_asks_first(string way)
    {
        await Put(("k", "stored"));
        var page = await Open("#/keys");
        await Row(page, "k").ClickAsync();
        await Edit(page, "typed");

        await Respond(page, accepts: false, Leave);
        await Expect(Editor(page)).ToHaveValueAsync("typed");
        await Expect(page).ToHaveURLAsync(AddressOf("#/keys?key=k"));

        await Respond(page, accepts: true, Leave);
        await Expect(Dialog(page)).ToHaveCountAsync(0);

        Task Leave() => way switch
        {
            "back" => page.EvaluateAsync("() => history.back()"),
            "reload" => page.EvaluateAsync("() => { setTimeout(() => location.reload()); }"),
            _ => Button(Dialog(page), way).ClickAsync(),
        };
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Signing_in_asks_before_it_discards_the_editor()
    {
        await Put(("k", "stored"));
        var page = await Open("#/keys?key=k");
        await Edit(page, "typed");

        // The page's next reload finds that it needs a sign-in.
        await Users();
        await Respond(page, accepts: false, () => SignIn(page, "root", "roots"));

        await page.GetByText("that would discard your changes").WaitForAsync();
        await Button(Dialog(page).Last, "Close").ClickAsync();
        await Expect(Editor(page)).ToHaveValueAsync("typed");
    }

    [Fact]
    public async Task A_new_key_takes_a_binary_value()
    {
        var page = await Open("#/keys");
        await Button(page, "New key").ClickAsync();
        await Dialog(page).GetByLabel("Key (use").FillAsync("binary");
        await Editor(page).FillAsync("A");
        await page.GetByLabel("Edit in hex").CheckAsync();
        await Expect(Editor(page)).ToHaveValueAsync("41");
        await Editor(page).FillAsync("41 00 ff");
        await Expect(page.GetByLabel("Edit in hex")).ToBeDisabledAsync();
        await Button(page, "Create").ClickAsync();

        await page.GetByRole(AriaRole.Heading, new() { Name = "binary" }).WaitForAsync();
        Assert.Equal([0x41, 0, 0xff], (await Client.GetAsync("binary", cancellationToken: Cancellation))!.Value.ToArray());
    }

    [Fact]
    public async Task A_conflict_shows_a_difference_at_the_end_of_a_long_value()
    {
        var start = string.Concat(Enumerable.Range(0, 1000).Select(static index => $"line {index}\n"));
        await Put(("k", start));
        var page = await Open("#/keys?key=k");
        await Edit(page, $"{start}mine");
        await Put(("k", $"{start}theirs"));

        await Button(page, "Save").ClickAsync();

        await Expect(Dialog(page).GetByLabel("Differences").Locator(".gone, .new")).ToHaveTextAsync(["− theirs", "+ mine"]);
        await Editor(page).FillAsync($"{start}later");
        await Expect(Dialog(page).GetByLabel("Differences").Locator(".new")).ToHaveTextAsync("+ later");
        await Respond(page, accepts: false, () => Button(page, "Use current value").ClickAsync());
        await Expect(Editor(page)).ToHaveValueAsync($"{start}later");
    }

    [Fact]
    public async Task What_is_typed_during_a_save_stays_and_a_lost_response_is_no_conflict()
    {
        await Put(("k", "stored"));
        var page = await Open("#/keys?key=k");
        await Edit(page, "first");
        var writes = 0;
        await page.RouteAsync("**/v3/kv/txn", async route =>
        {
            var response = await route.FetchAsync();
            var write = route.Request.PostData!.Contains("request_put", StringComparison.Ordinal) ? ++writes : 0;
            await (write == 1 ? Editor(page).FillAsync("second") : Task.CompletedTask);
            await route.FulfillAsync(write == 2 ? new() { Status = 500, Body = "{}" } : new() { Response = response });
        });

        await Button(page, "Save").ClickAsync();
        await page.GetByText("What you have typed since then is not saved.").WaitForAsync();
        await Button(page, "Save").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("HTTP status 500");
        await Button(page, "Save").ClickAsync();

        await Expect(Dialog(page)).ToHaveCountAsync(0);
        Assert.Equal("second", (await Client.GetAsync("k", cancellationToken: Cancellation))!.Value.ToString());
        await page.UnrouteAllAsync(new() { Behavior = UnrouteBehavior.IgnoreErrors });
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_form_outlasts_its_session_and_takes_a_password_twice()
    {
        await Users();
        var page = await Open("#/access");
        await SignIn(page, "root", "roots");
        await Button(page, "Add user").ClickAsync();
        await Dialog(page).GetByLabel("Name").FillAsync("bob");
        await Dialog(page).GetByLabel("Password").FillAsync("one");
        await Dialog(page).GetByLabel("Repeat it").FillAsync("two");
        await Button(Dialog(page), "Add").ClickAsync();
        await Expect(Dialog(page)).ToContainTextAsync("The two passwords differ");

        await Tool.Etcdctl(Server, Cancellation, "--user=root:roots", "auth", "disable");
        await Tool.Etcdctl(Server, Cancellation, "auth", "enable");

        await Expect(Dialog(page)).ToHaveCountAsync(2);
        await Expect(Dialog(page).GetByLabel("Name", new() { Exact = true })).ToHaveValueAsync("bob");
    }

    [Fact]
    public async Task A_key_whose_lease_has_ended_becomes_permanent_only_on_request()
    {
        var lease = await Client.GrantLeaseAsync(TimeSpan.FromMinutes(10), cancellationToken: Cancellation);
        await Client.PutAsync("k", "stored", new PutOptions { LeaseId = lease.Id }, cancellationToken: Cancellation);
        var page = await Open("#/keys?key=k");
        await Edit(page, "typed");
        await new Protos.Lease.LeaseClient(Server.Channel).LeaseRevokeAsync(new() { ID = lease.Id }, cancellationToken: Cancellation);

        await Button(page, "Save").ClickAsync();

        await Expect(Dialog(page)).ToContainTextAsync("it has no lease and never expires");
        Assert.Null(await Client.GetAsync("k", cancellationToken: Cancellation));
        await Button(page, "Create without a lease").ClickAsync();
        await Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("typed");
    }

    [Fact]
    public async Task A_conflict_on_deletion_shows_the_new_value()
    {
        await Put(("k", "first"));
        var page = await Open("#/keys?key=k");
        await Button(page, "Delete").ClickAsync();
        await Put(("k", "second"));

        await Button(Dialog(page), "Delete").ClickAsync();

        await Expect(Dialog(page)).ToContainTextAsync("Nothing was deleted");
        await Button(page, "Cancel").ClickAsync();
        await Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("second");
    }

    [Fact]
    public async Task A_permission_for_all_keys_needs_a_confirmation()
    {
        var page = await Open("#/access");
        await page.GetByText("add the role root, add the user root").WaitForAsync();
        await Button(page, "Add role").ClickAsync();
        await Dialog(page).GetByLabel("Name").FillAsync("readers");
        await Button(Dialog(page), "Add").ClickAsync();
        await Button(page, "Grant permission").ClickAsync();

        await Button(Dialog(page), "Grant").ClickAsync();

        await Button(page, "Grant all keys").WaitForAsync();
        var auth = new Protos.Auth.AuthClient(Server.Channel);
        var role = await auth.RoleGetAsync(new() { Role = "readers" }, cancellationToken: Cancellation);
        Assert.Empty(role.Perm);
        await Button(page, "Grant all keys").ClickAsync();
        await Expect(page.Locator(".chip")).ToContainTextAsync("read all keys");
        await Expect(Dialog(page)).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task Turning_pages_keeps_the_focus()
    {
        await Put([.. Enumerable.Range(10, 21).Select(static index => ($"{Shop.Provider}dead/{index}", ""))]);
        var page = await Open("#/application", Laptop);
        await Button(page, "Next page").PressAsync("Enter");
        await Expect(Button(page, "Previous page")).ToBeEnabledAsync();
        await Expect(Button(page, "Next page")).ToBeEnabledAsync();

        await page.Keyboard.PressAsync("Enter");

        await Expect(Rows(page, "Dead letters of granary-queues")).ToHaveCountAsync(1);
        await Expect(Button(page, "Next page")).ToBeFocusedAsync();
    }

    [Fact]
    public async Task A_long_error_leaves_its_button_in_view()
    {
        var failing = new { subscriber = Base64("journal/1"), revision = "2", failures = "1", last_error = new string('e', 400) };
        var page = await Blank(new() { ViewportSize = new() { Width = 1280, Height = 720 } });
        var body = JsonSerializer.Serialize(new { subscriptions = new[] { failing } });
        await page.RouteAsync("**/subscription/list", route => route.FulfillAsync(new() { Body = body }));

        await page.GotoAsync(AddressOf("#/streams"));

        await Expect(Button(page, "Skip revision")).ToBeInViewportAsync(new() { Ratio = 1 });
    }

    [Fact]
    public async Task Errors_of_the_store_and_of_a_proxy_are_explained()
    {
        var page = await Open("#/keys?key=k&rev=999");
        await Expect(page.Locator(".one-key .failure")).ToHaveTextAsync("The store has not reached this revision. Enter an earlier one.");

        await page.RouteAsync("**/lease/leases", static route => route.FulfillAsync(new() { Status = 500, Body = """{"fault":1}""" }));
        await Link(page, "Leases").ClickAsync();
        await Expect(page.Locator(".failure")).ToContainTextAsync("responded with HTTP status 500");
    }

    private static ILocator Editor(IPage page) => Dialog(page).Locator("textarea");

    private static async Task Edit(IPage page, string text)
    {
        await Button(page, "Edit").ClickAsync();
        await Editor(page).FillAsync(text);
    }

    // Responds to the browser's own question, which the action must cause.
    private static async Task Respond(IPage page, bool accepts, Func<Task> action)
    {
        var asked = new TaskCompletionSource<IDialog>(TaskCreationOptions.RunContinuationsAsynchronously);
        page.Dialog += OnDialog;
        var acting = action();
        var question = await asked.Task.WaitAsync(Generous, Cancellation);
        page.Dialog -= OnDialog;
        await (accepts ? question.AcceptAsync() : question.DismissAsync());
        await acting;

        void OnDialog(object? sender, IDialog dialog) => asked.TrySetResult(dialog);
    }
}
