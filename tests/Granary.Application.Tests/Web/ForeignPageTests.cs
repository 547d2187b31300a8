using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using Granary.Server;

namespace Granary.Application.Tests.Web;

/// <summary>A web page in a developer's browser learns nothing from the application's store.</summary>
public sealed class ForeignPageTests : WebTest
{
    private const string Serving = "serving client requests on ";

    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private static readonly string[] Routes =
        ["/kv/note", "/v3/watch", "/metrics", "/debug/vars", "/health", "/version", "/console/history", "/console/settings.json"];

    [Fact]
    public async Task Without_a_client_URL_only_loopback_names_are_served_and_no_other_origin_can_read()
    {
        var metrics = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var url = await StartWithoutClientUrl($"Granary:ListenMetricsUrls={metrics}");

        foreach (var route in Routes)
        {
            Assert.Equal(HttpStatusCode.MisdirectedRequest, (await Get(url + route, "page.test")).StatusCode);
            Assert.False((await Get(url + route, "localhost")).Headers.Contains("Access-Control-Allow-Origin"), route);
        }

        foreach (var host in (string[])["localhost:2379", "shop.dev.localhost", "127.0.0.1", "[::1]:2379"])
        {
            Assert.Equal(HttpStatusCode.OK, (await Get($"{url}/version", host)).StatusCode);
        }

        Assert.Equal(HttpStatusCode.MisdirectedRequest, (await Get($"{url}/version", "notlocalhost")).StatusCode);
        using var scrape = new HttpRequestMessage(HttpMethod.Get, $"{metrics}/metrics") { Headers = { Host = "shop.test" } };
        Assert.Equal(HttpStatusCode.OK, (await Http.SendAsync(scrape, Cancellation)).StatusCode);

        // Without TLS, a browser has only HTTP/1.1. This is a put of the key "k".
        using var put = new HttpRequestMessage(HttpMethod.Post, $"{url}/etcdserverpb.KV/Put") { Headers = { Host = "page.test" } };
        put.Content = new ByteArrayContent([0, 0, 0, 0, 3, 0x0a, 1, (byte)'k']) { Headers = { ContentType = new("application/grpc") } };
        Assert.Equal(HttpStatusCode.UpgradeRequired, (await Http.SendAsync(put, Cancellation)).StatusCode);
    }

    [Fact]
    public async Task Settings_admit_other_names_and_origins()
    {
        var url = await StartWithoutClientUrl("Granary:HostWhitelist=shop.test");
        await Start("Granary:Engine=memory");

        Assert.Equal(HttpStatusCode.OK, (await Get($"{url}/version", "shop.test")).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await Get($"{StoreUrl}/version", "10.1.2.3")).StatusCode);
        Assert.Equal(HttpStatusCode.MisdirectedRequest, (await Get($"{StoreUrl}/version", "shop.test")).StatusCode);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_applications_command_line_is_not_served(bool usesOwnHost)
    {
        await using var server = usesOwnHost ? null : await GranaryHost.StartAsync(NewServer("memory"), Cancellation);
        await (usesOwnHost ? Start("Granary:Engine=memory") : Task.CompletedTask);

        var variables = await Http.GetFromJsonAsync<JsonElement>($"{StoreUrl}/debug/vars", Cancellation);

        Assert.Empty(variables.GetProperty("cmdline").EnumerateArray());
    }

    private static async Task<HttpResponseMessage> Get(string url, string host)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, url) { Headers = { Host = host } };
        request.Headers.Add("Origin", "http://page.test");
        return await Http.SendAsync(request, Cancellation);
    }

    private async Task<string> StartWithoutClientUrl(string setting)
    {
        await Start("Granary:Engine=memory", "Granary:ListenClientUrls=", "environment=Development", setting);
        return Log.Messages.Single(static message => message.StartsWith(Serving, StringComparison.Ordinal))[Serving.Length..];
    }
}
