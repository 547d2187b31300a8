namespace Granary.Console.Tests;

/// <summary>What a page of another origin can do to a server that its visitor can reach.</summary>
public sealed class OtherOriginTests(Browser browser)
{
    // A simple request, as from a form, which needs no preflight; a call whose response is read; a call over a WebSocket.
    private const string Write =
        """
        async (server) => {
          const put = (key) => JSON.stringify({ key: btoa(key), value: btoa('v') });
          await fetch(`${server}/v3/kv/put`, { method: 'POST', mode: 'no-cors', body: put('blind') });
          const answer = await fetch(`${server}/v3/kv/put`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: put('read') });
          const said = await answer.text();
          const socket = new WebSocket(`${server.replace('http', 'ws')}/v3/kv/put`);
          await new Promise((resolve) => {
            socket.onopen = () => socket.send(put('socket'));
            socket.onmessage = resolve;
            socket.onclose = resolve;
          });
          return said;
        }
        """;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task It_writes_only_where_cors_names_it()
    {
        // A page without a policy, on another port of this machine.
        await using var other = await Server.Start(Product.Granary, Cancellation, "--engine", "memory");
        await using var window = await browser.Window();
        var page = await window.NewPageAsync();
        await page.GotoAsync($"{other.Address}/version");

        await using var closed = await Server.Start(Product.Granary, Cancellation, "--engine", "memory");
        Assert.Contains("--cors", await page.EvaluateAsync<string>(Write, closed.Address), StringComparison.Ordinal);
        Assert.Empty(await Keys(closed));

        await using var open = await Server.Start(Product.Granary, Cancellation, "--engine", "memory", "--cors", other.Address);
        Assert.Contains("\"revision\"", await page.EvaluateAsync<string>(Write, open.Address), StringComparison.Ordinal);
        Assert.Equal(["blind", "read", "socket"], await Keys(open));
    }

    private static async Task<IEnumerable<string>> Keys(Server server)
    {
        await using var client = new GranaryClient(server.Address);
        return
        [
            .. (await client.RangeAsync(
                KeyRange.All, cancellationToken: Cancellation)).KeyValues.Select(static pair => pair.Key.ToString()),
        ];
    }
}
