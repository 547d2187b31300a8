using System.Net;
using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json;
using Granary.Protos;
using Granary.Settings;
using Granary.TestSupport;

namespace Granary.Server.Tests.Http;

/// <summary>GET, PUT and DELETE on /kv/KEY.</summary>
public sealed class PlainKeysTests : IAsyncLifetime
{
    private const string Friend = "https://friend.example";

    private readonly string _audit = Path.GetTempFileName();
    private InProcessServer _server = null!;
    private HttpClient _http = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = await InProcessServer.Start(Cancellation, options => options with
        {
            Engine = Engine.Embedded,
            BcryptCost = 4,
            MaxRequestBytes = 100_000,
            CorsOrigins = [Friend],
            AuditLog = _audit,
        });
        _http = new HttpClient { BaseAddress = new Uri(_server.Address) };
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _server.DisposeAsync();
        File.Delete(_audit);
    }

    [Theory]
    [InlineData("README.md", 3)]
    [InlineData("docs/guides/keys-over-http.md", 8)]
    [Needs(Need.Curl)]
    public async Task The_commands_of_a_page_print_what_it_shows(string path, int commands)
    {
        var page = await File.ReadAllTextAsync(Path.Combine(Repository.Root, path), Cancellation);
        var steps = page.Split("```console\n").Skip(1).SelectMany(static block => ("\n" + block.Split("```")[0]).Split("\n$ ").Skip(1)).ToList();
        Assert.Equal(commands, steps.Count);
        var curl = Needs.Use(Need.Curl);
        foreach (var lines in steps.Select(static step => step.Split('\n')))
        {
            var command = $"'{curl}'{lines[0]["curl".Length..].Replace("localhost:2379", _server.Address, StringComparison.Ordinal)}";
            Assert.Equal(
                string.Join('\n', lines[1..]).TrimEnd(),
                (await Tool.End(Tool.Start("sh", ["-c", command]), Cancellation)).Output.TrimEnd());
        }
    }

    [Fact]
    public async Task Any_bytes_survive_and_pages_show_one_revision()
    {
        byte[] value = [.. Enumerable.Range(0, 256).Select(static number => (byte)number)];
        string[] paths = ["p/a+b%20c%3F", "p/%2F..%2Fx", "p//%25", "p/%FF%FE", "p/%C3%A9"];
        foreach (var path in paths)
        {
            using var body = new ByteArrayContent(value);
            Assert.Equal(HttpStatusCode.NoContent, (await _http.PutAsync($"/kv/{path}", body, Cancellation)).StatusCode);
            Assert.Equal(value, await _http.GetByteArrayAsync($"/kv/{path}", Cancellation));
        }

        var keys = new List<string?>();
        for (var next = "/kv/p/?prefix&limit=2"; next is not null; await Send("PUT", "p/z"))
        {
            var page = JsonElement.Parse(await _http.GetStringAsync(next, Cancellation));
            Assert.All(page.GetProperty("items").EnumerateArray(), item => Assert.Equal(value, item.GetProperty("value_base64").GetBytesFromBase64()));
            keys.AddRange(page.GetProperty("items").EnumerateArray().Select(static item => (item.TryGetProperty("key", out var key) ? key : item.GetProperty("key_base64")).GetString()));
            next = page.TryGetProperty("next", out var url) ? url.GetString() : null;
        }

        Assert.Equal(["p//%", "p//../x", "p/a+b c?", "p/é", "cC///g=="], keys);
    }

    [Fact]
    public async Task A_page_of_large_values_ends_early()
    {
        for (var i = 0; i < 3; i++)
        {
            using var zeros = new ByteArrayContent(new byte[90_000]);
            await _http.PutAsync($"/kv/{i}", zeros, Cancellation);
        }

        var first = JsonElement.Parse(await _http.GetStringAsync("/kv/?prefix", Cancellation));
        var second = JsonElement.Parse(await _http.GetStringAsync(first.GetProperty("next").GetString(), Cancellation));
        Assert.Equal((2, "2"), (first.GetProperty("items").GetArrayLength(), Assert.Single(second.GetProperty("items").EnumerateArray()).GetProperty("key").GetString()));
    }

    [Fact]
    public async Task Requests_get_the_statuses_that_http_clients_expect()
    {
        (string Request, int Status)[] script =
        [
            ("GET k", 404), ("DELETE k", 404), ("PUT k If-Match:*", 412), ("PUT k?ttl=500 If-Match:\"7\"", 412), ("PUT k If-None-Match:*", 201), ("PUT k If-None-Match:*", 412),
            ("GET k If-None-Match:\"1\",W/\"2\"", 304), ("GET k If-Match:\"3\"", 412), ("HEAD k", 200), ("PUT k If-None-Match:2", 412), ("PUT k If-Match:2", 204),
            ("DELETE k If-Match:2", 412), ("GET k?rev=1", 404), ("GET k?rev=99", 400), ("DELETE k?prefix", 400), ("PUT k?tll=3", 400), ("PUT k?ttl=0", 400), ("PUT k?ttl=1&ttl=2", 400),
            ("PUT k If-Match:abc", 400), ("PUT k If-Match:2,3", 400), ("POST k", 405), ("GET ", 400), ("PUT ?ttl=500", 400), ("GET ?watch", 400), ("GET ?prefix=k", 400), ("GET ?prefix", 200),
            ("GET k?prefix&limit=1001", 400), ("GET k?prefix&cursor=YQ", 400), ("GET k?watch Last-Event-ID:x", 400), ("DELETE k If-Match:3", 204), ("GET k", 404), ("GET k?rev=3", 200),
            ("GET k Origin:https://other.example", 403), ("PUT k Origin:https://other.example", 403), ($"PUT k Origin:{Friend}", 204),
        ];
        foreach (var (request, status) in script)
        {
            var words = request.Split(' ');
            Assert.Equal((request, status), (request, await Status(words[0], words[1], words[2..])));
        }

        // The lease of the rejected write was revoked.
        Assert.Empty(
            (await new Protos.Lease.LeaseClient(_server.Channel).LeaseLeasesAsync(
                new LeaseLeasesRequest(), cancellationToken: Cancellation)).Leases);
        await _server.Kv.CompactAsync(new CompactionRequest { Revision = 4 }, cancellationToken: Cancellation);
        Assert.Equal((410, 410), (await Status("GET", "k?rev=3"), await Status("GET", "k?watch", "Last-Event-ID:2")));

        using var large = new HttpRequestMessage(HttpMethod.Put, "/kv/k") { Content = new ByteArrayContent(new byte[100_001]), Headers = { TransferEncodingChunked = true } };
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, (await _http.SendAsync(large, Cancellation)).StatusCode);
    }

    [Fact]
    public async Task Parameters_and_tags_are_read_as_other_clients_send_them()
    {
        await Send("PUT", "k");
        (string Request, int Status)[] script =
        [
            ("GET ?prefix=True", 200), ("GET k?watch=FALSE", 200), ("GET k If-None-Match:\"a,2,b\"", 200), ("GET k If-None-Match:abc", 200),
            ("GET k If-None-Match:W/\"abc\",\"2\"", 304), ("GET k If-Match:\"abc\"", 412), ("PUT k If-Match:\"abc\"", 412),
            ("PUT k If-Match:", 400), ("PUT k If-None-Match:README.md", 400), ("PUT k If-None-Match:\"*\"", 400),
            ("PUT k If-None-Match:\"abc\"", 204),
        ];
        foreach (var (request, status) in script)
        {
            var words = request.Split(' ');
            Assert.Equal((request, status), (request, await Status(words[0], words[1], words[2..])));
        }

        using var events = await Send("GET", "k?watch");
        Assert.Equal("text/event-stream; charset=utf-8", events.Content.Headers.ContentType!.ToString());
    }

    [Fact]
    public async Task The_tag_of_another_value_at_the_same_revision_does_not_match()
    {
        await using var earlier = await InProcessServer.Start(Cancellation);
        using var lost = new StringContent("lost");
        var old = ContentTag(await _http.PutAsync($"{earlier.Address}/kv/k", lost, Cancellation));
        var current = ContentTag(await Send("PUT", "k"));
        Assert.Equal((200, 304), (await Status("GET", "k", $"If-None-Match:{old}"), await Status("GET", "k", $"If-None-Match:{current}")));
        Assert.Equal((412, 412), (await Status("DELETE", "k", $"If-Match:{old}"), await Status("PUT", "k", $"If-None-Match:{current}")));

        using var refused = await Send("PUT", "k", $"If-Match:{old}");
        Assert.Equal((HttpStatusCode.PreconditionFailed, current), (refused.StatusCode, ContentTag(refused)));
        Assert.Equal("\"2\"", refused.Headers.ETag!.Tag);
        var racing = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Status("PUT", "k", $"If-Match:{current}")));
        Assert.Equal([204, 412, 412, 412], racing.Order());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Needs(Need.Etcd)]
    public async Task A_store_that_reuses_revisions_confirms_only_a_content_tag(bool isInMemory)
    {
        var engine = isInMemory ? "--engine=memory" : "--engine=embedded";
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, engine);
        var (url, snapshot) = ($"{server.Address}/kv/k", Path.Combine(server.Home, "backup.db"));
        await Tool.Etcdctl(server, Cancellation, "snapshot", "save", snapshot);
        using var lost = await _http.PutAsync(url, new StringContent("lost"), Cancellation);
        await server.Stop(Cancellation);
        if (!isInMemory)
        {
            Directory.Delete(server.DataDirectory, recursive: true);
            Assert.Equal(
                0, (await Tool.Granary(Cancellation, "snapshot", "restore", snapshot, $"--data-dir={server.DataDirectory}")).ExitCode);
        }

        await server.StartAgain(Cancellation);
        using var current = await _http.PutAsync(url, new StringContent("current"), Cancellation);
        Assert.Equal(lost.Headers.ETag, current.Headers.ETag);
        Assert.Equal((200, 200, 304), (await Get(lost.Headers.ETag!.Tag), await Get(ContentTag(lost)), await Get(ContentTag(current))));

        async Task<int> Get(string tag) =>
            (int)(await _http.SendAsync(new(HttpMethod.Get, url) { Headers = { { "If-None-Match", tag } } }, Cancellation)).StatusCode;
    }

    [Fact]
    public async Task Html_is_served_as_text_and_an_allowed_page_may_use_etags()
    {
        using var html = new StringContent("<script>alert(1)</script>", Encoding.UTF8, "text/html");
        await _http.PutAsync("/kv/page.html", html, Cancellation);
        using var response = await Send("GET", "page.html", "Accept:text/html", $"Origin:{Friend}");
        Assert.Equal("text/plain", response.Content.Headers.ContentType!.MediaType);
        Assert.Equal(["nosniff"], response.Headers.GetValues("X-Content-Type-Options"));
        Assert.StartsWith("sandbox", response.Headers.GetValues("Content-Security-Policy").Single(), StringComparison.Ordinal);
        Assert.Contains("etag", response.Headers.GetValues("Access-Control-Expose-Headers").Single(), StringComparison.Ordinal);
        Assert.Contains("if-match", (await Send("OPTIONS", "k", $"Origin:{Friend}")).Headers.GetValues("Access-Control-Allow-Headers").Single(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_watch_sees_an_expiry_and_resumes_with_the_whole_txn_that_was_interrupted()
    {
        using var live = await Send("GET", "a/?prefix&watch");
        var puts = ((string[])["a/1", "a/2"]).Select(static key => new RequestOp { RequestPut = new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8(key) } });
        await _server.Kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Cancellation);
        await Send("PUT", "a/3?ttl=1");
        Assert.Equal("put a/1 1, put a/2 2, put a/3 3, delete a/3 4", await Events(live, 4));

        using var resumed = await Send("GET", "a/?prefix&watch&rev=4", "Last-Event-ID:1");
        Assert.Equal("put a/1 1, put a/2 2", await Events(resumed, 2));
    }

    [Fact]
    public async Task Permissions_limits_and_the_audit_log_apply_to_basic_and_bearer_credentials()
    {
        using var root = await Tenants.Enable(_server, "mine/");
        var (ann, bearer) = (Basic("ann:ann"), $"Authorization:Bearer {(await Tenants.Headers(_server, "ann")).GetValue("token")}");
        Assert.Equal("Basic", (await Send("GET", "mine/1")).Headers.WwwAuthenticate.First().Scheme);
        Assert.Equal((401, 401, 401), (await Status("GET", "mine/1", Basic("ann:wrong")), await Status("GET", "mine/1?watch"), await Status("GET", "mine/1", "Authorization:Basic !")));
        Assert.Equal((204, 200, 200), (await Status("PUT", "mine/1", ann), await Status("GET", "mine/1", ann), await Status("GET", "mine/1", bearer)));
        Assert.Equal(200, await Status("GET", "mine/1", bearer.Replace("Bearer", "bearer ", StringComparison.Ordinal)));
        Assert.Equal((403, 403, 403), (await Status("PUT", "other?ttl=500", ann), await Status("GET", "?prefix", ann), await Status("GET", "other?watch", ann)));
        Assert.Contains(
            await File.ReadAllLinesAsync(_audit, Cancellation),
            static line => line.Contains("\"ann\"", StringComparison.Ordinal) && line.Contains("mine/1", StringComparison.Ordinal));

        await root.Administration.Keyspace.SetQuotaAsync("mine/", maxKeys: 1, cancellationToken: Cancellation);
        Assert.Equal(507, await Status("PUT", "mine/2", ann));
        await root.Administration.Keyspace.SetRateLimitAsync("ann", 1, Cancellation);
        await Eventually.Holds(
            "a request is limited", async () => await Status("GET", "mine/1", ann) == 429, TimeSpan.FromMinutes(1), Cancellation);
        await Eventually.Holds(
            "a write with a TTL counts once",
            async () => await Status("PUT", "mine/1?ttl=500", ann) == 204,
            TimeSpan.FromMinutes(1),
            Cancellation);
        await new Auth.AuthClient(_server.Channel).UserChangePasswordAsync(
            new AuthUserChangePasswordRequest { Name = "ann", Password = "new" },
            await Tenants.Headers(_server, "root"),
            cancellationToken: Cancellation);
        Assert.Equal(401, await Status("GET", "mine/1", ann));

        static string Basic(string credentials) => $"Authorization:Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials))}";
    }

    [Fact]
    public async Task The_server_accepts_every_parameter_of_the_openapi_document()
    {
        var operations = JsonElement.Parse(await _http.GetStringAsync("/openapi.json", Cancellation)).GetProperty("paths")
            .GetProperty("/kv/{key}");
        var parameters =
            (from method in (string[])["get", "put", "delete"]
             from parameter in operations.GetProperty(method).GetProperty("parameters").EnumerateArray()
             where parameter.TryGetProperty("in", out var place) && place.GetString() == "query"
             select (Method: method.ToUpperInvariant(), Name: parameter.GetProperty("name").GetString())).ToList();
        Assert.Equal(6, parameters.Count);
        foreach (var (method, name) in parameters)
        {
            var query = name switch { "cursor" => "prefix&cursor=aw", "limit" => "prefix&limit=1", _ => $"{name}=1" };
            Assert.NotEqual((name, 400), (name, await Status(method, $"k?{query}")));
        }
    }

    // Each event with the last event ID at that moment, as a browser would send it after a reconnect.
    private static async Task<string> Events(HttpResponseMessage response, int count)
    {
        var parser = SseParser.Create(await response.Content.ReadAsStreamAsync(Cancellation));
        var events = parser.EnumerateAsync(Cancellation).Take(count)
            .Select(item => $"{item.EventType} {JsonElement.Parse(item.Data).GetProperty("key")} {parser.LastEventId}");
        return string.Join(", ", await events.ToListAsync(Cancellation));
    }

    private static string ContentTag(HttpResponseMessage response) => response.Headers.GetValues("Granary-Content-Tag").Single();

    private async Task<int> Status(string method, string path, params string[] headers)
    {
        using var response = await Send(method, path, headers);
        return (int)response.StatusCode;
    }

    private async Task<HttpResponseMessage> Send(string method, string path, params string[] headers)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), $"/kv/{path}") { Content = method == "PUT" ? new StringContent("v") : null };
        foreach (var header in headers.Select(static header => header.Split(':', 2)))
        {
            request.Headers.TryAddWithoutValidation(header[0], header[1]);
        }

        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
    }
}
