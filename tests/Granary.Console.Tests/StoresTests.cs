namespace Granary.Console.Tests;

/// <summary>The Stores view, and the console of a named store.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class StoresTests(Browser browser) : ConsoleTest(browser)
{
    // The memory engine refuses the listing.
    private protected override bool Expects(string complaint) => complaint.Contains("status of 400", StringComparison.Ordinal);

    [Fact]
    public async Task A_store_is_created_from_a_snapshot_configured_deleted_undeleted_and_opened()
    {
        var page = await Open("#/stores", Laptop);
        await Assertions.Expect(page.Locator(".notice")).ToContainTextAsync("Named stores need the Raft engine");
        await Put(("restored", new string('v', 900_000)));
        var snapshot = Path.Combine(Server.Home, "snapshot.db");
        await Tool.Etcdctl(Server, Cancellation, "snapshot", "save", snapshot);
        await using var group = new RaftGroup(Product.Granary);
        using var cluster = new StoreCluster(group);
        await cluster.Found(1, Cancellation);
        await page.GotoAsync($"{group.Servers[0].Address}/console/#/stores");
        var list = page.GetByLabel("List of stores");

        await Button(page, "Create a store").ClickAsync();
        await Dialog(page).GetByLabel("Name").FillAsync("team-a");
        await Dialog(page).GetByLabel("Port").FillAsync($"{cluster.PortOf("team-a")}");
        await Dialog(page).GetByLabel("History").FillAsync("90m");
        await Dialog(page).GetByLabel("Snapshot").SetInputFilesAsync(snapshot);
        await Button(Dialog(page), "Create").ClickAsync();

        await Button(list, "Configure team-a").ClickAsync();
        await Assertions.Expect(Dialog(page).GetByLabel("History")).ToHaveValueAsync("90m");
        await Dialog(page).GetByLabel("Quota").FillAsync("50MB");
        await Dialog(page).GetByLabel("Requests per second").FillAsync("500");
        await Dialog(page).GetByLabel("Bytes per second").FillAsync("5MB");
        await Dialog(page).GetByLabel("Advertised URLs").FillAsync(cluster.AddressOf("team-a", group.Servers[0]));
        await Button(Dialog(page), "Save").ClickAsync();
        var store = await cluster.Await("team-a", static status => status.Settings.QuotaBytes == 50_000_000, Cancellation);
        Assert.Equal(90 * 60_000, store.Settings.Retention.Milliseconds);
        Assert.Equal((500, 5_000_000), (store.Settings.MaxRequestsPerSecond, store.Settings.MaxBytesPerSecond));
        Assert.Single(store.Settings.Advertise.ClientUrls);
        await Assertions.Expect(list).ToContainTextAsync("Requests/s");

        await Button(list, "Delete team-a").ClickAsync();
        await Dialog(page).GetByLabel("to confirm").FillAsync("team-b");
        await Button(Dialog(page), "Delete").ClickAsync();
        await Assertions.Expect(Dialog(page)).ToContainTextAsync("That is not the store's name");
        await Dialog(page).GetByLabel("to confirm").FillAsync("team-a");
        await Button(Dialog(page), "Delete").ClickAsync();
        await Button(list, "Undelete team-a").ClickAsync();
        await Button(Dialog(page), "Undelete").ClickAsync();
        await Assertions.Expect(list).ToContainTextAsync("it has 1 of 3 replicas");

        await list.GetByRole(AriaRole.Link).ClickAsync();
        await Assertions.Expect(Row(page, "restored")).ToBeVisibleAsync();
        await Assertions.Expect(page).ToHaveTitleAsync("Keys · team-a · Granary");
        await Assertions.Expect(page.GetByLabel("Views").GetByRole(AriaRole.Link))
            .ToHaveTextAsync(["Keys", "Live", "Leases", "Locks", "Cluster", "Charts", "Access", "Usage", "Application"]);
        await page.Keyboard.PressAsync("5");
        await Assertions.Expect(page.Locator("p.good")).ToContainTextAsync("This server is healthy");

        var readOnly = cluster.Prepare(group.PrepareReadReplica());
        readOnly.Flags.Add("--console-read-only");
        await readOnly.StartAgain(Cancellation);
        await page.GotoAsync($"{readOnly.Address}/console/#/stores");
        await Assertions.Expect(list).ToContainTextAsync("team-a");
        await Assertions.Expect(page.Locator("main button")).ToHaveTextAsync(["Refresh"]);
        await page.CloseAsync();
    }
}
