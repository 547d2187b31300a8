using System.Diagnostics;
using System.Globalization;

namespace Granary.Console.Tests;

/// <summary>The view of the keys: the tree, one key, its history.</summary>
public sealed class KeysTests(Browser browser) : ConsoleTest(browser)
{
    [Fact]
    public async Task Folders_open_and_say_how_many_keys_they_have()
    {
        await Put(("a/b/1", "one"), ("a/b/2", "two"), ("a/c", "three"), ("a", "itself"), ("z", "last"));
        var page = await Open("");
        await Assertions.Expect(page).ToHaveTitleAsync("Keys · Granary");
        await Assertions.Expect(page.GetByTestId("tree-count")).ToHaveTextAsync("5 keys");
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["a", "▸a/3", "z"]);
        await Row(page, "a/").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["a", "▾a/3", "▸b/2", "c", "z"]);
        await Row(page, "b/").ClickAsync();
        await page.GetByRole(AriaRole.Treeitem, new PageGetByRoleOptions { Name = "2", Exact = true }).ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("two");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_tree_is_walked_by_keys_alone()
    {
        await Put(("a/b/1", "one"), ("a/b/2", "two"), ("z", "last"));
        var page = await Open("");
        await Row(page, "a/").WaitForAsync();
        await page.Keyboard.PressAsync("/");
        await Assertions.Expect(page.GetByRole(AriaRole.Searchbox)).ToBeFocusedAsync();
        await page.GetByRole(AriaRole.Tree).FocusAsync();

        // The first key press opens the folder, the second moves to its child, and the third opens that.
        await page.Keyboard.PressAsync("ArrowRight");
        await Row(page, "b/").WaitForAsync();
        await page.Keyboard.PressAsync("ArrowRight");
        await page.Keyboard.PressAsync("ArrowRight");
        await Row(page, "1").WaitForAsync();
        await page.Keyboard.PressAsync("End");
        await page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("last");
        await page.GetByRole(AriaRole.Tree).FocusAsync();
        await page.Keyboard.PressAsync("Home");
        await page.Keyboard.PressAsync("ArrowLeft");
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveCountAsync(2);
        await page.Keyboard.PressAsync("?");
        await Assertions.Expect(Dialog(page)).ToContainTextAsync("Help");
        await page.Keyboard.PressAsync("Escape");
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_key_that_has_the_name_of_its_folder_is_reached_by_keys_too()
    {
        await Put(("a/", "the folder's own"), ("a/x", "1"));
        var page = await Open("");
        await Row(page, "a/").WaitForAsync();
        await page.GetByRole(AriaRole.Tree).FocusAsync();
        await page.Keyboard.PressAsync("ArrowRight");
        await Row(page, "x").WaitForAsync();
        await page.Keyboard.PressAsync("ArrowDown");
        await page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("the folder's own");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_latest_tree_continues_although_its_revision_is_compacted()
    {
        await Put(("a/1", "1"), ("b/2", "2"));
        var page = await Open("");
        await Row(page, "a/").WaitForAsync();
        await Put(("b/3", "3"), ("c", "4"));
        await Client.CompactAsync((await Client.GetStatusAsync(Cancellation)).Revision, cancellationToken: Cancellation);
        await Row(page, "b/").ClickAsync();
        await Row(page, "3").WaitForAsync();
        await Row(page, "c").WaitForAsync();
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_key_or_a_prefix_is_gone_to_and_the_link_can_be_shared()
    {
        await Put(("deep/in/there/key", "found"), ("deep/in/there/other", "x"));
        var page = await Open("");
        await page.GetByRole(AriaRole.Searchbox).FillAsync("deep/in/there/key");
        await page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("found");
        var other = await Open(new Uri(page.Url).Fragment);
        await Assertions.Expect(other.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("found");
        await Assertions.Expect(other.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["key", "other"]);
        await page.GetByRole(AriaRole.Searchbox).FillAsync("deep/in/there/o");
        await page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["ther"]);
    }

    [Fact]
    public async Task Markup_in_keys_and_values_is_text()
    {
        const string Markup = "<script>document.title='run'</script><img src=x onerror=\"document.title='run'\">";
        await Put(("<script>document.title='run'<-script>", Markup));
        var page = await Open("");
        await Row(page, "<script>document").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync(Markup);
        await Assertions.Expect(page.GetByRole(AriaRole.Heading, new PageGetByRoleOptions { Level = 2 })).ToHaveTextAsync("<script>document.title='run'<-script>");
        await Assertions.Expect(page).ToHaveTitleAsync("Keys · Granary");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_tree_is_shown_and_walked_while_nothing_is_counted_yet()
    {
        await Put(("a/b/1", "one"), ("a/b/2", "two"), ("a/c", "three"), ("z", "last"));
        var page = await Open("");
        var mayCount = new TaskCompletionSource();
        await page.RouteAsync("**/v3/**", async route =>
        {
            await mayCount.Task;
            await route.ContinueAsync();
        });
        await page.ReloadAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["▸a/", "z"]);
        await Row(page, "a/").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["▾a/", "▸b/", "c", "z"]);
        await Assertions.Expect(page.GetByTestId("tree-count")).ToHaveTextAsync("");
        mayCount.SetResult();
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["▾a/3", "▸b/2", "c", "z"]);
        await Assertions.Expect(page.GetByTestId("tree-count")).ToHaveTextAsync("4 keys");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_first_of_a_million_keys_appear_immediately_and_a_folder_of_100000_children_is_paged()
    {
        await Put([.. Enumerable.Range(0, 100_000).Select(static i => ($"flat/{i:D6}", "v"))]);
        await Put([.. Enumerable.Range(0, 900_000).Select(static i => ($"teams/{i % 400:D3}/{i}", "v"))]);
        var page = await Open("");
        await Assertions.Expect(Row(page, "flat/")).ToContainTextAsync("100,000");
        var views = new List<long>();
        for (var round = 0; round < 5; round++)
        {
            page = await Blank();
            var began = Stopwatch.GetTimestamp();
            await page.GotoAsync(AddressOf(""));
            await Row(page, "flat/").WaitForAsync();
            views.Add((long)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
        }

        var first = views.Min();
        await Assertions.Expect(Row(page, "flat/")).ToContainTextAsync("100,000");
        var opening = await Opened(page, "flat/", "000000");
        TestContext.Current.TestOutputHelper!.WriteLine($"1,000,000 keys: first view after {string.Join(", ", views)} ms; 100,000 children: first page after {opening} ms");
        Assert.InRange(first, 0, 10_000);
        Assert.InRange(opening, 0, 30_000);
        Assert.InRange(await page.GetByRole(AriaRole.Treeitem).CountAsync(), 20, 100);
        await page.GetByRole(AriaRole.Tree).FocusAsync();
        await page.Keyboard.PressAsync("End");
        await page.Keyboard.PressAsync("ArrowUp");
        await Row(page, "More…").ClickAsync();
        await Row(page, "000201").WaitForAsync();
        await page.GetByRole(AriaRole.Tree).FocusAsync();
        await page.Keyboard.PressAsync("Home");
        await Row(page, "flat/").ClickAsync();
        var folders = await Opened(page, "teams/", "000/");
        TestContext.Current.TestOutputHelper.WriteLine($"400 folders: first after {folders} ms");
        await AtTheEnd("199/");
        await Row(page, "More…").ClickAsync();
        await AtTheEnd("399/");

        // Rows keep being added while folders are being discovered.
        Task AtTheEnd(string name) => Eventually.Holds(
            $"{name} is shown",
            async () =>
            {
                await page.Keyboard.PressAsync("End");
                return await page.GetByRole(AriaRole.Treeitem).Filter(new LocatorFilterOptions { HasText = name }).CountAsync() > 0;
            },
            Generous,
            Cancellation);
    }

    private static async Task<long> Opened(IPage page, string folder, string first) => long.Parse(
        await page.EvaluateAsync<string>(
            """
            ([folder, first]) => new Promise((resolve) => {
              const row = (text) => [...document.querySelectorAll('[role=treeitem] .label')].find((one) => one.textContent === text);
              const begin = performance.now();
              row(folder).click();
              const look = () => row(first) ? resolve(String(Math.round(performance.now() - begin))) : requestAnimationFrame(look);
              look();
            })
            """,
            new[] { folder, first }),
        CultureInfo.InvariantCulture);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_second_of_two_concurrent_editors_of_a_key_is_notified()
    {
        await Put(("shared", "old"));
        var first = await Open("#/keys?key=shared");
        var second = await Open("#/keys?key=shared");
        foreach (var page in (IPage[])[first, second])
        {
            await Button(page, "Edit").ClickAsync();
            await page.GetByLabel("Value", new PageGetByLabelOptions { Exact = true }).Last.WaitForAsync();
        }

        await Dialog(first).GetByRole(AriaRole.Textbox).FillAsync("of the first");
        await Button(first, "Save").ClickAsync();
        await Assertions.Expect(Dialog(first)).ToHaveCountAsync(0);
        await Dialog(second).GetByRole(AriaRole.Textbox).FillAsync("of the second");
        await Button(second, "Save").ClickAsync();
        await Assertions.Expect(Dialog(second)).ToContainTextAsync("Conflict: another client");
        await Assertions.Expect(Dialog(second)).ToContainTextAsync("of the first");
        Assert.Equal("of the first", (await Client.GetAsync("shared", cancellationToken: Cancellation))!.Value.ToString());
        await Assertions.Expect(Dialog(second).GetByRole(AriaRole.Textbox)).ToHaveValueAsync("of the second");
        await Button(second, "Overwrite").ClickAsync();
        await Assertions.Expect(Dialog(second)).ToHaveCountAsync(0);
        await Assertions.Expect(second.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("of the second");
    }

    [Fact]
    public async Task Keys_are_made_and_deleted()
    {
        var page = await Open("");
        await Button(page, "New key").ClickAsync();
        await Dialog(page).GetByRole(AriaRole.Textbox).First.FillAsync("made/here");
        await Dialog(page).GetByRole(AriaRole.Textbox).Last.FillAsync("in the browser");
        await Button(page, "Create").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Tabpanel)).ToContainTextAsync("in the browser");
        await Row(page, "made/").WaitForAsync();
        await Button(page, "Delete").ClickAsync();
        await Button(Dialog(page), "Delete").ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Treeitem)).ToHaveCountAsync(0);
        Assert.Null(await Client.GetAsync("made/here", cancellationToken: Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_key_has_a_history_and_the_tree_a_past()
    {
        foreach (var color in (string[])["red", "green", "blue"])
        {
            await Put(("color", $"the color is\n{color}\nnow"));
        }

        var page = await Open("#/keys?key=color");
        await page.GetByRole(AriaRole.Tab, new PageGetByRoleOptions { Name = "History" }).ClickAsync();
        await Assertions.Expect(page.GetByText("The key was created at revision 2.")).ToBeVisibleAsync();
        await Assertions.Expect(page.GetByLabel("Differences")).ToContainTextAsync("− green");
        await Assertions.Expect(page.GetByLabel("Differences")).ToContainTextAsync("+ blue");
        await page.GetByRole(AriaRole.Textbox, new PageGetByRoleOptions { Name = "Revision" }).FillAsync("2");
        await page.Keyboard.PressAsync("Tab");
        await Assertions.Expect(page.GetByText("as of revision 2", new PageGetByTextOptions { Exact = true })).ToBeVisibleAsync();
        await page.GetByRole(AriaRole.Tab, new PageGetByRoleOptions { Name = "Value" }).ClickAsync();
        await Assertions.Expect(page.GetByLabel("Value as text")).ToContainTextAsync("red");
        await Client.CompactAsync(4, cancellationToken: Cancellation);
        await Button(page, "Refresh").ClickAsync();
        await Assertions.Expect(Row(page, "This revision has been compacted.")).ToBeVisibleAsync();
    }

    // The compacted revision is refused with status 400.
    private protected override bool Expects(string complaint) => complaint.Contains("the server responded with a status of 400", StringComparison.Ordinal);
}
