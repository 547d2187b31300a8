using System.Text.RegularExpressions;
using Granary.Client;
using Microsoft.Playwright;

namespace Granary.Console.Tests;

/// <summary>Finding keys, leases and locks without knowing their names, editing values exactly, and seeing the server's health.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class OperatorTests(Browser browser) : ConsoleTest(browser)
{
    [Fact]
    public async Task Held_locks_are_discovered_and_leases_are_filtered_by_their_keys()
    {
        foreach (var name in (string[])["jobs/deploy", "jobs/deploy", "backup"])
        {
            var lease = await Client.GrantLeaseAsync(TimeSpan.FromMinutes(10), cancellationToken: Cancellation);
            await Client.PutAsync($"{name}/{lease.Id:x}", "", new PutOptions { LeaseId = lease.Id }, cancellationToken: Cancellation);
            await Client.PutAsync(
                $"services/{name}/{lease.Id}x", "", new PutOptions { LeaseId = lease.Id }, cancellationToken: Cancellation);
        }

        var page = await Open("#/locks");
        await Assertions.Expect(page.Locator("tbody tr")).ToHaveTextAsync(["backupheld0", "jobs/deployheld1"]);
        await page.GetByRole(AriaRole.Link, new PageGetByRoleOptions { Name = "jobs/deploy" }).ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Listitem)).ToContainTextAsync(["holder", "waiter 1"]);

        await page.GotoAsync(AddressOf("#/leases"));
        await Assertions.Expect(page.Locator("tbody tr")).ToHaveCountAsync(3);
        await page.GetByLabel("Key or lease ID contains").FillAsync("services/backup");
        await Button(page, "Filter").ClickAsync();
        await Assertions.Expect(page.Locator("tbody tr")).ToHaveTextAsync([new Regex(@"10 min 0 s2services/backup/\d+xand 1 more")]);
    }

    [Fact]
    public async Task A_search_is_bounded_can_be_stopped_and_opens_the_tree_at_its_result()
    {
        await Put([.. Enumerable.Range(1000, 1500).Select(static number => ($"a/b/key{number}", number == 2400 ? "a NEEDLE here" : "hay"))]);
        var page = await Open("");
        await Button(page, "Find text…").ClickAsync();
        await Dialog(page).GetByRole(AriaRole.Textbox).FillAsync("KEY");
        await Button(page, "Find").ClickAsync();
        await Assertions.Expect(page.GetByTestId("searched")).ToHaveTextAsync(new Regex(@"^\d{3} matches in \d{3} keys. More keys remain"));

        await page.RouteAsync("**/v3/kv/range", static _ => Task.CompletedTask);
        await Button(page, "Continue").ClickAsync();
        await Button(page, "Stop").ClickAsync();
        await Button(page, "Continue").WaitForAsync();
        await page.UnrouteAllAsync(new PageUnrouteAllOptions { Behavior = UnrouteBehavior.IgnoreErrors });

        await Dialog(page).GetByRole(AriaRole.Textbox).FillAsync("needle");
        await page.GetByLabel("Also in values").CheckAsync();
        await Button(page, "Find").ClickAsync();
        await Assertions.Expect(page.GetByTestId("searched")).ToHaveTextAsync("1 match in 1,500 keys. The search is complete.");
        await Button(page, "a/b/key2400").ClickAsync();
        await Assertions.Expect(Row(page, "key2400")).ToBeInViewportAsync();
        await Assertions.Expect(Row(await Open("#/keys?key=a/b/key2300"), "key2300")).ToBeInViewportAsync();
    }

    [Fact]
    public async Task Json_and_line_breaks_survive_viewing_and_editing()
    {
        const string Value = "\ufeff{\"id\": 9007199254740993,\r\n\"2\": 1.0, \"1\": \"\\u00e9\", \"1\": 1e2}\r\n";
        await Put(("k", Value));
        var page = await Open("#/keys?key=k");
        await Assertions.Expect(page.Locator(".json .leaf")).ToHaveTextAsync(["id: 9007199254740993", "2: 1.0", "1: \"\\u00e9\"", "1: 1e2"]);

        await Button(page, "Edit").ClickAsync();
        var field = Dialog(page).GetByRole(AriaRole.Textbox);
        var text = await field.InputValueAsync();
        await field.FillAsync(text.Replace("}", "", StringComparison.Ordinal));
        await Assertions.Expect(Dialog(page)).ToContainTextAsync("This is not valid JSON");
        await Assertions.Expect(Button(page, "Save anyway")).ToBeVisibleAsync();
        await field.FillAsync(text + "\n");
        await Button(page, "Save").ClickAsync();
        await Assertions.Expect(Dialog(page)).ToHaveCountAsync(0);
        Assert.Equal(
            System.Text.Encoding.UTF8.GetBytes(Value + "\r\n"),
            (await Client.GetAsync("k", cancellationToken: Cancellation))!.Value.ToArray());
    }

    [Fact]
    public async Task The_header_and_the_cluster_view_show_the_server_and_its_health()
    {
        var page = await Open("#/cluster");
        await Assertions.Expect(page.GetByTestId("server")).ToHaveTextAsync("one healthy");
        await Assertions.Expect(page.GetByText("This server is healthy. The leader is one")).ToBeVisibleAsync();

        await new Protos.Maintenance.MaintenanceClient(Server.Channel).AlarmAsync(
            new Protos.AlarmRequest
            {
                Action = Protos.AlarmRequest.Types.AlarmAction.Activate,
                Alarm = Protos.AlarmType.Nospace,
                MemberID = 1,
            },
            cancellationToken: Cancellation);
        await page.ReloadAsync();
        await Assertions.Expect(page.GetByTestId("server")).ToContainTextAsync("unhealthy: ALARM NOSPACE");
        await Assertions.Expect(page.GetByText("This server is unhealthy")).ToContainTextAsync("NOSPACE");
    }

    private protected override bool Expects(string complaint) => complaint.Contains("503", StringComparison.Ordinal);
}
