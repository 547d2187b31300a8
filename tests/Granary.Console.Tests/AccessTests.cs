namespace Granary.Console.Tests;

/// <summary>On a server with users, a signed-in user sees only what is permitted.</summary>
[Needs(Need.Etcd)]
public sealed class AccessTests(Browser browser) : ConsoleTest(browser)
{
    [Fact]
    public async Task A_signed_in_user_sees_only_the_permitted_keys()
    {
        await Put(("app/color", "blue"), ("app/size", "7"), ("secret/key", "x"), ("single", "one"));
        await Users();
        var page = await Open("");
        await SignIn(page, "ann", "wrong");
        await Assertions.Expect(Dialog(page)).ToContainTextAsync("authentication failed");
        await SignIn(page, "ann", "anns");
        await Assertions.Expect(page.GetByRole(AriaRole.Banner).GetByText("Signed in as ann", new LocatorGetByTextOptions { Exact = true })).ToBeVisibleAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["▸app/2", "single"]);
        await Assertions.Expect(page.GetByTestId("tree-count")).ToHaveTextAsync("3 keys");
        await Row(page, "app/").ClickAsync();
        await Row(page, "color").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("blue");
        Assert.Equal("0 0 ", await page.EvaluateAsync<string>("() => `${localStorage.length} ${sessionStorage.length} ${document.cookie}`"));

        await page.GotoAsync($"{Server.Address}/console/#/live?prefix=app/");
        await Assertions.Expect(page.GetByTestId("state")).ToHaveTextAsync("watching");
        await Button(page, "Sign out").ClickAsync();
        await Dialog(page).WaitForAsync();
        await page.Keyboard.PressAsync("Escape");
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
        await Button(page, "Sign in").ClickAsync();
        await Dialog(page).WaitForAsync();
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_role_is_created_and_granted_and_the_effective_permissions_are_shown()
    {
        await Users();
        var page = await Open("#/access");
        await SignIn(page, "root", "roots");
        await Button(page, "Add role").ClickAsync();
        await Dialog(page).GetByLabel("Name").FillAsync("writers");
        await Button(Dialog(page), "Add").ClickAsync();
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
        await page.GetByRole(AriaRole.Listitem).Filter(new LocatorFilterOptions { HasText = "writers" }).GetByRole(AriaRole.Button, new LocatorGetByRoleOptions { Name = "Grant permission" }).ClickAsync();
        await Dialog(page).GetByLabel("Permission").SelectOptionAsync("WRITE");
        await Dialog(page).GetByLabel("Key", new LocatorGetByLabelOptions { Exact = true }).FillAsync("inbox/");
        await Button(Dialog(page), "Grant").ClickAsync();
        await Assertions.Expect(page.GetByText("write the prefix inbox/")).ToBeVisibleAsync();
        await page.GetByRole(AriaRole.Listitem).Filter(new LocatorFilterOptions { HasText = "ann" }).GetByRole(AriaRole.Button, new LocatorGetByRoleOptions { Name = "Grant role" }).ClickAsync();
        await Dialog(page).GetByLabel("Role").SelectOptionAsync("writers");
        await Button(Dialog(page), "Grant").ClickAsync();
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
        await page.GetByRole(AriaRole.Combobox, new PageGetByRoleOptions { Name = "User" }).SelectOptionAsync("ann");
        await page.GetByLabel("Key", new PageGetByLabelOptions { Exact = true }).FillAsync("inbox/1");
        await Assertions.Expect(page.GetByText("Read: denied.")).ToBeVisibleAsync();
        await Assertions.Expect(page.GetByText("Write and delete: allowed by the role writers (write access to the prefix inbox/).")).ToBeVisibleAsync();
        await page.GetByLabel("Key", new PageGetByLabelOptions { Exact = true }).FillAsync("app/x");
        await Assertions.Expect(page.GetByText("Read: allowed by the role readers (read access to the prefix app/).")).ToBeVisibleAsync();
        await Button(page, "Disable authentication").ClickAsync();
        await Button(Dialog(page), "Disable").ClickAsync();
        await Assertions.Expect(page.GetByText("Authentication is disabled: every client")).ToBeVisibleAsync();
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Whose_token_is_not_good_any_more_signs_in_again()
    {
        var page = await SignedInBeforeARestart();
        await Refresh(page);
        await SignIn(page, "root", "roots");
        await Assertions.Expect(page.GetByRole(AriaRole.Banner).GetByText("Signed in as root", new LocatorGetByTextOptions { Exact = true })).ToBeVisibleAsync();
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_late_rejection_does_not_sign_the_user_out()
    {
        var page = await SignedInBeforeARestart();

        // The rejection of the old token is delayed until there is a new one.
        var isHeld = 0;
        var held = new TaskCompletionSource();
        var signedIn = new TaskCompletionSource();
        await page.RouteAsync("**/v3/granary/whoami", async route =>
        {
            if (Interlocked.Exchange(ref isHeld, 1) != 0)
            {
                await route.ContinueAsync();
                return;
            }

            var refusal = await route.FetchAsync();
            held.SetResult();
            await signedIn.Task;
            await route.FulfillAsync(new RouteFulfillOptions { Response = refusal });
        });
        await Refresh(page);
        await held.Task.WaitAsync(Generous, Cancellation);
        await Refresh(page);
        await SignIn(page, "root", "roots");
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);

        await page.RunAndWaitForResponseAsync(() => Task.FromResult(signedIn.TrySetResult()), static answer => !answer.Ok);
        await page.RunAndWaitForResponseAsync(() => Button(page, "Refresh").ClickAsync(), static answer => answer.Url.Contains("/console/children", StringComparison.Ordinal) && answer.Ok);
        await Assertions.Expect(page.GetByRole(AriaRole.Banner).GetByText("Signed in as root", new LocatorGetByTextOptions { Exact = true })).ToBeVisibleAsync();
    }

    // Dispatches the event without the mouse. A page that lost the server retries by itself, and its dialog may already cover the button.
    private static Task Refresh(IPage page) => Button(page, "Refresh").DispatchEventAsync("click");

    /// <summary>A page signed in as root, whose token the server no longer knows.</summary>
    private async Task<IPage> SignedInBeforeARestart()
    {
        await Users();
        var page = await Open("");
        await SignIn(page, "root", "roots");
        await Assertions.Expect(page.GetByRole(AriaRole.Banner).GetByText("Signed in as root", new LocatorGetByTextOptions { Exact = true })).ToBeVisibleAsync();
        await Server.Kill(Cancellation);
        await Server.StartAgain(Cancellation);
        return page;
    }

    // Anonymous requests and wrong passwords are expected to be rejected.
    private protected override bool Expects(string complaint) =>
        complaint.Contains("the server responded with a status of 40", StringComparison.Ordinal)
        || IsOfLostServer(complaint);

    private protected override string[] Flags => [];
}
