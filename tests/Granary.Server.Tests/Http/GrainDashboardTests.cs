using System.Net;
using Granary.Protos;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Dashboard;
using Orleans.Services;

namespace Granary.Server.Tests.Http;

/// <summary>The Orleans dashboard: its parts in the silo, and where it is served.</summary>
public sealed class GrainDashboardTests
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseCookies = false, AllowAutoRedirect = false });

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_disabled_dashboard_adds_nothing_to_the_silo()
    {
        await using (var on = await InProcessServer.Start(Cancellation, static options => options with { EnableGrainDashboard = true }))
        {
            Assert.NotEmpty(PartsIn(on));
        }

        await using var off = await InProcessServer.Start(Cancellation);
        Assert.Empty(PartsIn(off));
        using var answer = await Http.GetAsync($"{off.Address}/console/grains/", Cancellation);
        Assert.Equal(HttpStatusCode.NotFound, answer.StatusCode);
    }

    [Fact]
    public async Task Other_origins_may_link_to_it_but_not_query_it()
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { EnableGrainDashboard = true });
        foreach (var (method, path, site, expected) in ((HttpMethod, string, string, HttpStatusCode)[])
        [
            (HttpMethod.Get, "", "cross-site", HttpStatusCode.OK),
            (HttpMethod.Get, "DashboardCounters", "same-origin", HttpStatusCode.OK),
            (HttpMethod.Get, "DashboardCounters", "same-site", HttpStatusCode.Forbidden),
            (HttpMethod.Get, "GrainState?grainId=1&grainType=x", "cross-site", HttpStatusCode.Forbidden),
            (HttpMethod.Post, "session", "same-origin", HttpStatusCode.NoContent),
            (HttpMethod.Post, "session", "same-site", HttpStatusCode.Forbidden),
            (HttpMethod.Delete, "session", "cross-site", HttpStatusCode.Forbidden),
            (HttpMethod.Put, "session", "same-origin", HttpStatusCode.MethodNotAllowed),
        ])
        {
            using var request = new HttpRequestMessage(method, $"{server.Address}/console/grains/{path}");
            request.Headers.Add("Sec-Fetch-Site", site);
            using var answer = await Http.SendAsync(request, Cancellation);
            Assert.Equal((method, path, site, expected), (method, path, site, answer.StatusCode));
            Assert.True(expected == HttpStatusCode.Forbidden || !answer.Headers.Contains("Access-Control-Allow-Origin"));
        }
    }

    [Theory]
    [InlineData(null, HttpStatusCode.Forbidden)]
    [InlineData("http://other.example/page", HttpStatusCode.Forbidden)]
    [InlineData("{0}/console/grains/", HttpStatusCode.OK)]
    public async Task Without_TLS_the_state_of_a_grain_is_for_the_dashboards_own_page(string? page, HttpStatusCode expected)
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { EnableGrainDashboard = true });
        using var request = new HttpRequestMessage(HttpMethod.Get, $"{server.Address}/console/grains/GrainState?grainId=1&grainType=none");
        if (page is not null)
        {
            request.Headers.Add("Referer", page.Replace("{0}", $"{server.Address}", StringComparison.Ordinal));
        }

        using var answer = await Http.SendAsync(request, Cancellation);
        Assert.Equal(expected, answer.StatusCode);
    }

    [Theory]
    [InlineData("http", false)]
    [InlineData("https", true)]
    public async Task Its_cookie_is_secure_over_TLS_also_behind_a_proxy(string scheme, bool isSecure)
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { EnableGrainDashboard = true });
        var auth = new Auth.AuthClient(server.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "roots" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
        var token = (await auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "root", Password = "roots" }, cancellationToken: Cancellation)).Token;
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{server.Address}/console/grains/session");
        request.Headers.TryAddWithoutValidation("Authorization", token);
        request.Headers.Add("Origin", $"{scheme}://{server.Channel.Target}");
        using var answer = await Http.SendAsync(request, Cancellation);
        var cookie = Assert.Single(answer.Headers.GetValues("Set-Cookie"));
        Assert.Equal(isSecure, cookie.Contains("secure", StringComparison.Ordinal));
        Assert.Contains("path=/console/grains; ", cookie, StringComparison.Ordinal);
        Assert.DoesNotContain(token, cookie, StringComparison.Ordinal);
    }

    private static List<Type> PartsIn(InProcessServer server) =>
    [
        .. ((object[])
        [
            .. server.Services.GetServices<IIncomingGrainCallFilter>(), .. server.Services.GetServices<IGrainService>(),
            .. server.Services.GetServices<IHostedService>(), .. server.Services.GetServices<ILoggerProvider>(),
        ]).Select(static part => part.GetType()).Concat(server.Services.GetRequiredService<IOptions<GrainTypeOptions>>().Value.Classes)
            .Where(static type => type.Assembly == typeof(DashboardOptions).Assembly),
    ];
}
