using System.Net;
using System.Net.Http.Json;

namespace Granary.Console.Tests;

/// <summary>On a server with users, the Orleans dashboard requires the root role and a current sign-in.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class GrainDashboardAccessTests(Browser browser) : ConsoleTest(browser)
{
    private const string Refusal = "Sign-in required";

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseCookies = false });

    private protected override string[] Flags => ["--enable-grain-dashboard"];

    private string Dashboard => $"{Server.Address}/console/grains/";

    [Fact]
    public async Task A_user_with_the_root_role_sees_it_until_the_sign_out()
    {
        await Users();
        var page = await Open("#/cluster");
        await SignIn(page, "root", "roots");
        var dashboard = await page.RunAndWaitForPopupAsync(() => GrainDashboard(page).ClickAsync());
        await dashboard.GetByText("Total Activations").WaitForAsync();
        var cookie = Assert.Single(await page.Context.CookiesAsync());
        Assert.Equal(("/console/grains", true, SameSiteAttribute.Strict, false), (cookie.Path, cookie.HttpOnly, cookie.SameSite, cookie.Secure));
        Assert.Equal(HttpStatusCode.OK, await Invoke(cookie.Name, cookie.Value));

        // The cookie is not valid as a token.
        using var read = new HttpRequestMessage(HttpMethod.Post, $"{Server.Address}/v3/kv/range") { Content = JsonContent.Create(new { key = Base64("a") }) };
        read.Headers.TryAddWithoutValidation("Authorization", cookie.Value);
        using var refused = await Http.SendAsync(read, Cancellation);
        Assert.Equal(HttpStatusCode.Unauthorized, refused.StatusCode);

        await Button(page, "Sign out").ClickAsync();
        await Eventually.Holds("the cookie is gone", async () => (await page.Context.CookiesAsync()).Count == 0, Generous, Cancellation);
        await dashboard.ReloadAsync();
        await dashboard.GetByText(Refusal).WaitForAsync();
        Assert.Equal(HttpStatusCode.Forbidden, await Invoke(cookie.Name, cookie.Value));
    }

    [Fact]
    public async Task Others_get_neither_a_link_nor_the_page()
    {
        await Users();
        var page = await Open("#/cluster");
        Assert.Contains("user name is empty", await Begin(page, null), StringComparison.Ordinal);
        Assert.Contains("invalid auth token", await Begin(page, "forged"), StringComparison.Ordinal);
        var asked = page.WaitForResponseAsync(response => response.Url.EndsWith("/grains/session", StringComparison.Ordinal) && response.Status == (int)HttpStatusCode.Forbidden);
        await SignIn(page, "ann", "anns");
        await asked;
        await page.GetByText("Applied index").WaitForAsync();
        await Assertions.Expect(GrainDashboard(page)).ToHaveCountAsync(0);
        Assert.Empty(await page.Context.CookiesAsync());
        await page.GotoAsync(Dashboard);
        await page.GetByText(Refusal).WaitForAsync();
        await page.GetByRole(AriaRole.Link, new PageGetByRoleOptions { Name = "the console" }).ClickAsync();
        await Dialog(page).WaitForAsync();
        Assert.Equal(HttpStatusCode.Forbidden, await Invoke($"granary-grains-{new Uri(Server.Address).Port}", new string('0', 64)));
    }

    [Fact]
    public async Task The_user_after_root_does_not_see_the_views_that_root_left_open()
    {
        await Users();
        var page = await Open("#/cluster");
        await SignIn(page, "root", "roots");
        await GrainDashboard(page).WaitForAsync();
        var left = Assert.Single(await page.Context.CookiesAsync());

        // This makes the page forget its token.
        await page.GotoAsync($"{Server.Address}/console/#/keys");
        await page.ReloadAsync();
        await SignIn(page, "ann", "anns");
        await Eventually.Holds("the cookie is gone", async () => (await page.Context.CookiesAsync()).Count == 0, Generous, Cancellation);
        Assert.Equal(HttpStatusCode.Forbidden, await Invoke(left.Name, left.Value));
    }

    [Fact]
    public async Task It_ends_with_the_role()
    {
        await Users();
        Assert.Equal(0, (await Tool.Etcdctl(Server, Cancellation, "--user", "root:roots", "user", "grant-role", "ann", "root")).ExitCode);
        var page = await Open("#/cluster");
        await SignIn(page, "ann", "anns");
        await GrainDashboard(page).WaitForAsync();
        var cookie = Assert.Single(await page.Context.CookiesAsync());
        Assert.Equal(HttpStatusCode.OK, await Invoke(cookie.Name, cookie.Value));
        Assert.Equal(0, (await Tool.Etcdctl(Server, Cancellation, "--user", "root:roots", "user", "revoke-role", "ann", "root")).ExitCode);
        Assert.Equal(HttpStatusCode.Forbidden, await Invoke(cookie.Name, cookie.Value));
    }

    // The server's response to the page's request for a cookie.
    private static Task<string> Begin(IPage page, string? token) => page.EvaluateAsync<string>(
        "async (token) => (await fetch('grains/session', { method: 'POST', headers: token ? { Authorization: token } : {} })).text()", token);

    private async Task<HttpStatusCode> Invoke(string cookie, string value)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, Dashboard + "DashboardCounters");
        request.Headers.Add("Cookie", $"{cookie}={value}");
        using var answer = await Http.SendAsync(request, Cancellation);
        return answer.StatusCode;
    }

    // The browser logs each rejected request. The second message is from Orleans' page, which keeps polling after its session has ended.
    private protected override bool Expects(string complaint) =>
        complaint.Contains("the server responded with a status of 40", StringComparison.Ordinal)
        || complaint.Contains("Error connecting to Orleans Silo. Status code: 40", StringComparison.Ordinal);
}
