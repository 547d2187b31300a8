using System.Net;
using System.Net.Sockets;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The console claims nothing that it does not know.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class TrueStatusTests(Browser browser) : ConsoleTest(browser)
{
    private bool _doesHandshakeHang;

    private protected override bool Expects(string complaint) =>
        complaint.Contains("responded with a status of", StringComparison.Ordinal)
        || (_doesHandshakeHang && complaint.Contains("WebSocket connection to", StringComparison.Ordinal));

    [Fact]
    public async Task Live_replaces_a_silent_connection_and_restarts_a_stopped_watch()
    {
        var page = await Blank();
        var connections = 0;
        await page.RouteWebSocketAsync("**/v3/watch", socket =>
        {
            var connection = Interlocked.Increment(ref connections);
            if (connection > 2)
            {
                socket.ConnectToServer();
                return;
            }

            var response = connection == 1 ? "\"created\":true" : "\"canceled\":true";
            socket.OnMessage(request =>
            {
                if (request.Text!.Contains("create_request", StringComparison.Ordinal))
                {
                    socket.Send($$"""{"result":{"header":{"revision":"1"},{{response}} } }""");
                }
            });
        });
        await page.GotoAsync(AddressOf("#/live"));
        await Expect(page.GetByTestId("state")).ToHaveTextAsync("watching");

        await page.GetByText("The server canceled the watch.").WaitForAsync();
        await Button(page, "Watch").ClickAsync();

        await Expect(page.GetByTestId("state")).ToHaveTextAsync("watching");
    }

    [Fact]
    public async Task Live_closes_a_handshake_that_hangs()
    {
        _doesHandshakeHang = true;
        using var silent = new TcpListener(IPAddress.Loopback, port: 0);
        silent.Start();
        var page = await Blank(new() { BypassCSP = true });
        await page.AddInitScriptAsync($$"""
            window.WebSocket = class extends WebSocket {
              constructor() { super('ws://{{silent.LocalEndpoint}}'); }
            };
            """);
        await page.GotoAsync(AddressOf("#/live"));
        using var first = await silent.AcceptTcpClientAsync(Cancellation);

        await Eventually.Holds("it connects again", () => Task.FromResult(silent.Pending()), Generous, Cancellation);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_restricted_user_reads_what_is_forbidden_and_whether_authentication_is_enabled()
    {
        await Put(("secret/key", "x"));
        await Users();
        var page = await Open("#/keys?prefix=secret/");
        await SignIn(page, "ann", "anns");
        await page.GetByText("Your roles do not permit reading keys with this prefix.").WaitForAsync();

        await OpenSnapshots(page);
        await Button(page, "Download").ClickAsync();
        await Expect(page.Locator(".card .failure")).ToContainTextAsync("Your roles do not permit this.");

        await Tool.Etcdctl(Server, Cancellation, "--user=root:roots", "auth", "disable");
        await page.GotoAsync(AddressOf("#/access"));
        await page.GetByText("Authentication is disabled").WaitForAsync();
    }

    [Fact]
    public async Task A_snapshot_without_its_checksum_is_not_saved()
    {
        var page = await Open("");
        await OpenSnapshots(page);
        await page.RouteAsync("**/snapshot", static route => route.FulfillAsync(new() { Body = """{"result":{"blob":"AAAA"}}""" }));

        await Button(page, "Download").ClickAsync();

        await Expect(page.Locator(".card .failure")).ToContainTextAsync("Nothing was saved.");
    }

    [Fact]
    public async Task A_version_without_a_known_predecessor_is_no_addition()
    {
        await Put(("k", "first"));
        var second = await Client.PutAsync("k", "second", cancellationToken: Cancellation);
        await Client.CompactAsync(second.Revision, cancellationToken: Cancellation);
        var page = await Open("#/keys?key=k");

        await page.GetByRole(AriaRole.Tab, new() { Name = "History" }).ClickAsync();

        await page.GetByText("Showing the whole value. Earlier versions have been compacted.").WaitForAsync();
        await Expect(page.GetByLabel("Differences")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task No_skip_is_offered_for_a_handler_that_hangs()
    {
        var page = await Blank();
        const string List = """{"subscriptions":[{"subscriber":"YS8x","revision":"2","failures":"1","unresponsive":true}]}""";
        await page.RouteAsync("**/subscription/list", static route => route.FulfillAsync(new() { Body = List }));

        await page.GotoAsync(AddressOf("#/streams"));

        await page.GetByText("A skip does not help a handler that hangs.").WaitForAsync();
        await Expect(Button(page, "Skip revision")).ToHaveCountAsync(0);
    }

    private async Task OpenSnapshots(IPage page)
    {
        await page.GotoAsync(AddressOf("#/cluster"));
        await page.EvaluateAsync("() => { window.showSaveFilePicker = undefined; }");
    }
}
