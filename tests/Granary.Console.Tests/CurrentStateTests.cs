using System.Text.RegularExpressions;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>A page that stays open follows the store, or says that it does not. These tests wait for the page's own reloads.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class CurrentStateTests(Browser browser) : ConsoleTest(browser)
{
    private const string Reminder = """{"StartAt":"2020-01-01T00:00:00Z","Period":"00:01:00"}""";

    private protected override string[] Flags => ["--engine", "memory", "--quota-backend-bytes", "4000000"];

    private protected override bool Expects(string complaint) =>
        IsOfLostServer(complaint) || Regex.IsMatch(complaint, "status of (400|403|503)|WebSocket connection to");

    [Fact]
    public async Task An_open_cluster_view_shows_the_alarm_of_a_full_store()
    {
        var page = await Open("#/cluster");
        await Expect(page.Locator("p.good")).ToContainTextAsync("no alarms");

        await Assert.ThrowsAnyAsync<GranaryException>(async () =>
        {
            for (var index = 0; index < 100; index++)
            {
                await Put(($"large/{index}", new string('x', 500_000)));
            }
        });

        await Expect(page.GetByText("This server is unhealthy")).ToContainTextAsync("the alarm NOSPACE is active");
        await Expect(page.Locator("p.good")).ToHaveCountAsync(0);
        await Expect(page.GetByText("Quota:")).ToContainTextAsync(new Regex(@"\(\d{2,3}\.\d %\)"));
        await Client.DeleteAsync(KeyRange.Prefix("large/"), cancellationToken: Cancellation);
        await Button(page, "Disarm").ClickAsync();
        await Button(Dialog(page), "Disarm").ClickAsync();
        await Expect(page.Locator("p.good")).ToContainTextAsync("no alarms");
    }

    [Fact]
    public async Task Open_views_follow_the_renewal_and_the_end_of_a_lease()
    {
        var id = await Contend("job");
        IPage[] pages = [await Open("#/leases"), await Open("#/locks?name=job"), await Open($"#/keys?key=job/{id:x}")];
        foreach (var page in pages)
        {
            await Expect(page.Locator(".time-left")).ToContainTextAsync(new Regex(@"9 min|10 min"));
        }

        // The same ID with another TTL shows that the time comes from the server, without waiting for a countdown.
        var leases = new Protos.Lease.LeaseClient(Server.Channel);
        await leases.LeaseRevokeAsync(new() { ID = id }, cancellationToken: Cancellation);
        await pages[0].GetByText("There are no leases.").WaitForAsync();
        await pages[1].GetByText("There is no holder").WaitForAsync();
        await pages[2].GetByText("The key has been deleted since it was read.").WaitForAsync();
        await leases.LeaseGrantAsync(new() { ID = id, TTL = 3000 }, cancellationToken: Cancellation);
        await Client.PutAsync($"job/{id:x}", "", new PutOptions { LeaseId = id }, cancellationToken: Cancellation);

        foreach (var page in pages)
        {
            await Expect(page.Locator(".time-left")).ToContainTextAsync("49 min");
        }
    }

    [Fact]
    public async Task An_open_application_view_follows_its_letters_and_reminders()
    {
        const string Dead = $"{Shop.Provider}dead/";
        await Put(("orleans/shop/reminders/0/cart%2F1/expiry", Reminder), ($"{Shop.Provider}count", "8"));
        var page = await Open("#/application", Laptop);
        var letters = Rows(page, "Dead letters of granary-queues");
        await page.GetByText("There are no dead letters.").WaitForAsync();
        await Expect(Rows(page, "Reminders")).ToHaveCountAsync(1);

        await Put([.. Enumerable.Range(10, 11).Select(static index => ($"{Dead}{index}", ""))]);
        await Client.DeleteAsync(KeyRange.Prefix("orleans/shop/reminders/"), cancellationToken: Cancellation);
        await Expect(letters).ToHaveCountAsync(10);
        await page.GetByText("There are no reminders.").WaitForAsync();

        await Button(page, "Next page").ClickAsync();
        await Expect(letters).ToHaveCountAsync(1);
        await Button(letters, "Delete").ClickAsync();
        await Button(Dialog(page), "Delete").ClickAsync();
        await Expect(letters).ToHaveCountAsync(10);
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task A_frozen_server_is_not_shown_as_watched_or_healthy()
    {
        var (live, cluster) = (await Open("#/live"), await Open("#/cluster"));
        await Expect(live.GetByTestId("state")).ToHaveTextAsync("watching");
        await cluster.Locator("p.good").WaitForAsync();

        Signals.Send(Server.ProcessId, Signals.StandStill);
        try
        {
            await Expect(live.GetByTestId("state")).ToContainTextAsync("interrupted");
            await Expect(live.GetByTestId("server")).ToContainTextAsync("not responding");
            await cluster.GetByText("This page is out of date").WaitForAsync();
            await Expect(cluster.Locator("p.good")).ToHaveCountAsync(0);
        }
        finally
        {
            Signals.Send(Server.ProcessId, Signals.Continue);
        }

        await Expect(live.GetByTestId("state")).ToHaveTextAsync("watching");
        await Expect(cluster.GetByText("This page is out of date")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task One_slow_response_does_not_delay_the_next_reloads()
    {
        var page = await Blank();
        await page.Clock.InstallAsync();
        await page.GotoAsync(AddressOf("#/cluster"));
        await page.Locator("p.good").WaitForAsync();
        string[] polled = ["**/health", "**/v3/maintenance/status"];
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var held = Task.WhenAll(polled.Select(url => page.WaitForRequestAsync(url)));
        await Task.WhenAll(polled.Select(url => page.RouteAsync(url, Hold)));
        await held;

        // The page's clock makes these responses take 15 seconds, which would lengthen its pause to a minute.
        await page.Clock.FastForwardAsync(15_000);
        await Expect(page.GetByTestId("server")).ToContainTextAsync("not responding");
        release.SetResult();
        await page.Locator("p.good").WaitForAsync();

        await Task.WhenAll(polled.Select(url => page.WaitForRequestAsync(url, new() { Timeout = 30_000 })));

        async Task Hold(IRoute route)
        {
            await release.Task;
            await route.ContinueAsync();
        }
    }

    [Fact]
    public async Task The_header_names_the_server_that_has_the_address_now()
    {
        var page = await Open("#/locks");
        await Expect(page.GetByTestId("server")).ToContainTextAsync("healthy");

        await page.RouteAsync("**/settings.json", static route => route.FulfillAsync(new() { Json = new { name = "successor" } }));

        await Expect(page.GetByTestId("server")).ToHaveTextAsync("successor healthy");
    }

    [Fact]
    public async Task A_silo_whose_heartbeats_have_stopped_is_not_shown_as_running()
    {
        var row = $$"""{"Status":3,"SiloName":"last","IsAliveAt":"{{DateTime.UtcNow.AddMinutes(-10):O}}"}""";
        await Put(
            ("orleans/shop/membership/silos/127.0.0.1:1@1", row),
            ("orleans/shop/subscribers/box", """{"Class":"Box","Patterns":[]}"""),
            ($"{Shop.Provider}count", "8"),
            OriginWith(heartbeatTimeoutSeconds: 3600));
        var page = await Open("#/application", Laptop);
        await Expect(Rows(page, "Silos")).ToContainTextAsync("Active");
        await Expect(Rows(page, "Subscriber classes")).ToHaveTextAsync("BoxRunning");

        await Put(OriginWith(heartbeatTimeoutSeconds: 90));

        await Expect(Rows(page, "Silos")).ToContainTextAsync("No heartbeat");
        await Expect(Rows(page, "Subscriber classes")).ToHaveTextAsync("BoxAbsent");

        static (string, string) OriginWith(int heartbeatTimeoutSeconds) => (
            "orleans/shop/membership/origins/127.0.0.1:1@1",
            $$$"""{"Application":{"ServiceId":"shop","Subscribers":["box"],"HeartbeatTimeoutSeconds":{{{heartbeatTimeoutSeconds}}} } }""");
    }

    [Fact]
    public async Task Live_says_when_it_waits_for_a_future_revision()
    {
        var page = await Open("#/live?from=3");
        await page.GetByText("The store is at revision 1, so no change appears until it reaches 3.").WaitForAsync();

        await Put(("a", "1"));
        await Put(("a", "2"));

        await Expect(page.GetByTestId("total")).ToHaveTextAsync("1 total");
        await Expect(page.GetByText("no change appears")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task Live_says_when_the_store_has_gone_back_and_shows_its_new_changes()
    {
        var page = await Open("#/live");
        await Expect(page.GetByTestId("state")).ToHaveTextAsync("watching");
        for (var index = 0; index < 5; index++)
        {
            await Put(("undone", $"{index}"));
        }

        await Expect(page.GetByTestId("total")).ToHaveTextAsync("5 total");

        // The memory engine starts at the first revision again, as a store does that is restored from an old snapshot.
        await Server.Kill(Cancellation);
        await Server.StartAgain(Cancellation);

        await page.GetByText("The store has been restored or replaced").WaitForAsync();
        await Put(("after", ""));
        await Expect(page.GetByRole(AriaRole.Grid).GetByRole(AriaRole.Row)).ToHaveTextAsync([new Regex("createafter")]);
    }

    [Fact]
    public async Task Two_nested_locks_are_held_while_their_parent_waits()
    {
        await Contend("jobs/a");
        await Contend("jobs/b");
        await Contend("jobs");

        var page = await Open("#/locks");

        await Expect(page.Locator("tbody tr")).ToHaveTextAsync(["jobsblocked by a key below it1", "jobs/aheld0", "jobs/bheld0"]);
        await Link(page, "jobs").ClickAsync();
        await Expect(page.Locator(".queue strong")).ToHaveTextAsync(["holder", "holder", "waiter 1"]);
        await page.GetByText("2 holders, 1 waiter.").WaitForAsync();
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_restricted_user_sees_her_leases_and_locks_and_is_not_told_that_there_are_no_limits()
    {
        var own = await Contend("app/job");
        await Contend("secret");
        await Users();

        var page = await Open("#/leases");
        await SignIn(page, "ann", "anns");

        await Expect(page.Locator("tbody tr")).ToHaveTextAsync([new Regex($"app/job/{own:x}")]);
        await page.GetByText("only the keys that you may read").WaitForAsync();
        await Link(page, "Locks").ClickAsync();
        await Expect(page.Locator("tbody tr")).ToHaveTextAsync(["app/jobheld0"]);
        await Link(page, "Usage").ClickAsync();
        await page.GetByText("Other quotas may apply to you.").WaitForAsync();
        await Expect(page.GetByText("No limits are set.")).ToHaveCountAsync(0);
        await Expect(page.Locator(".failure")).ToHaveCountAsync(0);
    }

    // Writes the key that etcd's clients write to acquire a lock, and returns its lease.
    private async Task<long> Contend(string name)
    {
        var lease = await Client.GrantLeaseAsync(TimeSpan.FromMinutes(10), cancellationToken: Cancellation);
        await Client.PutAsync($"{name}/{lease.Id:x}", "", new PutOptions { LeaseId = lease.Id }, cancellationToken: Cancellation);
        return lease.Id;
    }
}
