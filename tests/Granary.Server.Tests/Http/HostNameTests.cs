using System.Net;
using Granary.Settings;

namespace Granary.Server.Tests.Http;

/// <summary>A web page whose host name resolves to the server is not served.</summary>
public sealed class HostNameTests
{
    private const string Foreign = "page.test:2379";

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    // Plain keys and the console for every client, and the other endpoints for a browser.
    private static readonly Request[] Guarded =
    [
        new("PUT", "/kv/note"),
        new("GET", "/kv/note"),
        new("GET", "/console/settings.json"),
        new("POST", "/v3/kv/range", "Origin", "http://{host}"),
        new("GET", "/debug/vars", "User-Agent", "Mozilla/5.0"),
        new("GET", "/metrics", "Sec-Fetch-Site", "same-origin"),
    ];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task By_default_only_addresses_localhost_and_advertised_names_are_served()
    {
        await using var server = await Start(static options => options with
        {
            AdvertiseClientUrls = ["http://store.test:2379", "http://bücher.test:2379"],
            InitialAdvertisePeerUrls = ["http://localhost:2380"],
        });

        foreach (var host in (string[])["10.1.2.3:2379", "[fd00::1]", "localhost:1", "a.localhost", "STORE.test.", "xn--bcher-kva.test"])
        {
            await AssertStatus(server, host, Guarded, isServed: true);
        }

        foreach (var host in (string[])[Foreign, "notlocalhost", "store.test.page.test", "127.0.0.1.page.test"])
        {
            await AssertStatus(server, host, Guarded, isServed: false);
        }
    }

    [Fact]
    public async Task The_clients_of_etcd_are_served_under_any_name()
    {
        await using var server = await Start(static options => options);
        Request[] requests =
        [
            new("POST", "/v3/kv/range"),
            new("POST", "/v3/kv/range", "User-Agent", "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4"),
            new("POST", "/v3/kv/range", "Sec-Fetch-Mode", "cors"),
            new("GET", "/version"),
            new("GET", "/health"),
            new("GET", "/metrics"),
        ];

        await AssertStatus(server, Foreign, requests, isServed: true);
    }

    [Fact]
    public async Task Extra_names_are_served_in_addition()
    {
        var names = FlagValues.Hosts("Service.test.,bücher.test,fd00::1");
        await using var server = await Start(options => options with { ExtraHostNames = names });

        foreach (var host in (string[])["service.test:2379", "xn--bcher-kva.test", "10.1.2.3", "localhost"])
        {
            await AssertStatus(server, host, Guarded, isServed: true);
        }

        await AssertStatus(server, Foreign, Guarded, isServed: false);
    }

    [Theory]
    [InlineData("*")]
    [InlineData("service.test:2379")]
    [InlineData("http://service.test")]
    public void An_extra_name_that_could_match_no_request_is_refused(string name) =>
        Assert.Contains(name, Assert.Throws<FormatException>(() => FlagValues.Hosts(name)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("*")]
    [InlineData("page.test")]
    public async Task The_whitelist_admits_other_names(string listed)
    {
        await using var server = await Start(options => options with { HostWhitelist = [listed] });
        await AssertStatus(server, Foreign, Guarded, isServed: true);
    }

    [Fact]
    public async Task A_page_that_is_allowed_by_its_origin_may_use_any_name()
    {
        await using var server = await Start(static options => options with { CorsOrigins = ["http://app.test"] });
        await AssertStatus(server, "store.test", [new("POST", "/v3/kv/range", "Origin", "http://app.test")], isServed: true);
        await AssertStatus(server, Foreign, Guarded, isServed: false);
    }

    private static Task<InProcessServer> Start(Func<ServerOptions, ServerOptions> change) => InProcessServer.Start(Cancellation, change);

    private static async Task AssertStatus(InProcessServer server, string host, Request[] requests, bool isServed)
    {
        foreach (var one in requests)
        {
            using var request = new HttpRequestMessage(new HttpMethod(one.Method), server.Address + one.Path) { Headers = { Host = host } };
            request.Content = one.Method == "GET" ? null : new StringContent("""{"key":"aw=="}""");
            request.Headers.Add(one.Header, one.Value.Replace("{host}", host, StringComparison.Ordinal));
            using var response = await Http.SendAsync(request, Cancellation);
            var text = await response.Content.ReadAsStringAsync(Cancellation);
            var namesRemedy = text.Contains("--extra-host-names", StringComparison.Ordinal);
            Assert.True(
                isServed ? response.IsSuccessStatusCode : response.StatusCode == HttpStatusCode.MisdirectedRequest && namesRemedy,
                $"{one} under {host}: {response.StatusCode}");
        }
    }

    private sealed record Request(string Method, string Path, string Header = "Accept", string Value = "*/*");
}
