using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using Google.Protobuf;
using Granary.Gateway;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Health;
using Granary.Hosting.Http;
using Granary.Protos;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Server.Tests.Http;

/// <summary>HTTP on the client port and the other ports: access control, and isolation of failed requests.</summary>
public sealed class HttpTests
{
    private static readonly HttpClient Http = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Grpc_and_both_versions_of_http_share_one_port()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("foo") }, cancellationToken: Cancellation);
        foreach (var version in (Version[])[HttpVersion.Version11, HttpVersion.Version20])
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{server.Channel.Target}/v3/kv/range")
            {
                Version = version,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
                Content = new StringContent("""{"key":"Zm9v"}"""),
            };

            // A token may be long.
            request.Headers.TryAddWithoutValidation("x-token", new string('t', 100_000));
            using var response = await Http.SendAsync(request, Cancellation);
            Assert.Equal((HttpStatusCode.OK, version), (response.StatusCode, response.Version));
            Assert.Contains("\"Zm9v\"", await response.Content.ReadAsStringAsync(Cancellation), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Health_and_metrics_have_a_port_of_their_own_if_wanted_and_nothing_else_is_there()
    {
        var monitoring = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { ListenMetricsUrls = [ListenUrl.Parse(monitoring)] });
        foreach (var path in (string[])["/health", "/livez", "/readyz", "/metrics"])
        {
            using var response = await Http.GetAsync(monitoring + path, Cancellation);
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        }

        Assert.Equal(HttpStatusCode.NotFound, (await Http.PostAsync(monitoring + "/v3/kv/range", null, Cancellation)).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await Http.GetAsync(monitoring + "/version", Cancellation)).StatusCode);
        using var channel = Channels.To(monitoring);
        await Assert.ThrowsAsync<RpcException>(
            async () => await new KV.KVClient(channel)
                .PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation));
    }

    [Fact]
    public async Task Metrics_and_debug_vars_can_be_disabled_on_the_client_port()
    {
        var monitoring = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await InProcessServer.Start(
            Cancellation,
            options => options with { ListenMetricsUrls = [ListenUrl.Parse(monitoring)], EnableMetrics = false, EnableDebugVars = false });
        foreach (var path in (string[])["/metrics", "/debug/vars"])
        {
            Assert.Equal(HttpStatusCode.NotFound, (await Http.GetAsync($"http://{server.Channel.Target}{path}", Cancellation)).StatusCode);
        }

        Assert.Equal(HttpStatusCode.OK, (await Http.GetAsync(monitoring + "/metrics", Cancellation)).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await Http.GetAsync($"http://{server.Channel.Target}/health", Cancellation)).StatusCode);
    }

    [Fact]
    public async Task Http_can_be_moved_to_a_port_of_its_own()
    {
        var http = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { ListenClientHttpUrls = [ListenUrl.Parse(http)] });
        await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);
        Assert.Equal(HttpStatusCode.OK, (await Http.GetAsync(http + "/version", Cancellation)).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await Http.GetAsync($"http://{server.Channel.Target}/version", Cancellation)).StatusCode);
    }

    [Fact]
    public async Task Only_hosts_on_the_whitelist_are_served()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { HostWhitelist = ["good.example", "127.0.0.1"] });
        Assert.Equal(HttpStatusCode.MisdirectedRequest, (await Get("evil.example")).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await Get("GOOD.example:1234")).StatusCode);
        await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);

        async Task<HttpResponseMessage> Get(string host)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{server.Channel.Target}/version");
            request.Headers.Host = host;
            return await Http.SendAsync(request, Cancellation);
        }
    }

    [Fact]
    public async Task Only_pages_of_allowed_origins_may_read_responses()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { CorsOrigins = ["http://good.example"] });
        Assert.Equal("http://good.example", await AllowedTo("http://good.example"));
        Assert.Null(await AllowedTo("http://evil.example"));

        async Task<string?> AllowedTo(string origin)
        {
            using var request = new HttpRequestMessage(HttpMethod.Options, $"http://{server.Channel.Target}/v3/kv/range");
            request.Headers.Add("Origin", origin);
            using var response = await Http.SendAsync(request, Cancellation);
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
            return response.Headers.TryGetValues("Access-Control-Allow-Origin", out var values) ? values.Single() : null;
        }
    }

    [Fact]
    public async Task Pages_of_other_origins_call_only_if_cors_names_them()
    {
        await using var closed = await InProcessServer.Start(Cancellation);
        await using var open = await InProcessServer.Start(Cancellation, options => options with { CorsOrigins = ["*"] });
        await using var some = await InProcessServer.Start(Cancellation, options => options with { CorsOrigins = ["http://good.example"] });
        foreach (var (origin, site, byDefault, bySome) in ((string?, string?, bool, bool)[])
        [
            (null, null, true, true),
            ("http://SELF", null, true, true),
            ("http://SELF", "same-origin", true, true),
            // Behind a proxy that changes the host.
            ("https://db.example", "same-origin", true, true),
            ("http://good.example", null, false, true),
            ("http://good.example", "cross-site", false, true),
            ("http://evil.example", null, false, false),
            ("http://evil.example", "cross-site", false, false),
            ("http://127.0.0.1:1", null, false, false),
            ("http://127.0.0.1:1", "same-site", false, false),
            ("null", null, false, false),
            (null, "cross-site", false, false),
        ])
        {
            await Try(closed, byDefault);
            await Try(open, isTaken: true);
            await Try(some, bySome);

            async Task Try(InProcessServer server, bool isTaken)
            {
                var key = ByteString.CopyFromUtf8(Guid.NewGuid().ToString());
                var own = origin?.Replace("SELF", server.Channel.Target, StringComparison.Ordinal);
                using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{server.Channel.Target}/v3/kv/put")
                {
                    Content = new StringContent($$"""{"key":"{{key.ToBase64()}}"}"""),
                };
                using var socket = new ClientWebSocket();
                var metadata = new Metadata();
                foreach (var (name, value) in ((string, string?)[])[("Origin", own), ("Sec-Fetch-Site", site)])
                {
                    if (value is not null)
                    {
                        request.Headers.Add(name, value);
                        socket.Options.SetRequestHeader(name, value);
                        metadata.Add(name, value);
                    }
                }

                using var answer = await Http.SendAsync(request, Cancellation);
                Assert.Equal((own, site, isTaken ? HttpStatusCode.OK : HttpStatusCode.Forbidden), (own, site, answer.StatusCode));
                Assert.Equal(!isTaken, (await answer.Content.ReadAsStringAsync(Cancellation)).Contains("--cors", StringComparison.Ordinal));
                Assert.Equal(
                    isTaken ? 1 : 0, (await server.Kv.RangeAsync(new RangeRequest { Key = key }, cancellationToken: Cancellation)).Count);

                var connecting = await Record.ExceptionAsync(
                    () => socket.ConnectAsync(new Uri($"ws://{server.Channel.Target}/v3/watch"), Cancellation));
                Assert.Equal(isTaken, connecting is null);
                var calling = await Record.ExceptionAsync(
                    async () => await server.Kv.PutAsync(new PutRequest { Key = key }, metadata, cancellationToken: Cancellation));
                Assert.Equal(isTaken ? null : StatusCode.PermissionDenied, (calling as RpcException)?.StatusCode);
                foreach (var path in (string[])["/health", "/version", "/metrics"])
                {
                    using var asking = new HttpRequestMessage(HttpMethod.Get, $"http://{server.Channel.Target}{path}");
                    asking.Headers.Add("Origin", own ?? "null");
                    Assert.Equal(HttpStatusCode.OK, (await Http.SendAsync(asking, Cancellation)).StatusCode);
                }
            }
        }
    }

    [Fact]
    public async Task A_connection_without_complete_headers_is_closed()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { RequestHeadersTimeout = TimeSpan.FromMilliseconds(500) });
        foreach (var beginning in (string[])["", "P", "PR", "GET /health HTTP/1.1\r\nHost: x\r\n"])
        {
            using var client = new TcpClient();
            await client.ConnectAsync(
                IPAddress.Loopback,
                int.Parse(server.Channel.Target.Split(':')[1], System.Globalization.CultureInfo.InvariantCulture),
                Cancellation);
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(beginning), Cancellation);
            var left = new byte[1000];
            try
            {
                while (await client.GetStream().ReadAsync(left, Cancellation).AsTask()
                    .WaitAsync(TimeSpan.FromSeconds(60), Cancellation) > 0)
                {
                }
            }
            catch (IOException)
            {
                // Closed by a reset.
            }
        }
    }

    [Fact]
    public async Task A_gateway_call_that_its_client_abandons_leaks_nothing()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        using var leaving = new HttpClient(new SocketsHttpHandler { ResponseDrainTimeout = TimeSpan.Zero });
        for (var i = 0; i < 20; i++)
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{server.Channel.Target}/v3/watch")
            {
                Content = new StringContent("""{"create_request":{"key":"Zm9v"}}"""),
            };
            using var response = await leaving.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
            Assert.Equal(1, counters["granary.watch.streams"]);
            response.Dispose();
            await Eventually.Holds(
                "its watcher is freed",
                () => Task.FromResult(counters["granary.watch.streams"] == 0),
                TimeSpan.FromSeconds(60),
                Cancellation);
        }
    }

    [Fact]
    public async Task A_client_that_leaves_its_WebSocket_frees_what_it_watched()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        foreach (var says in (bool[])[true, false])
        {
            using var socket = new ClientWebSocket();
            await socket.ConnectAsync(new Uri($"ws://{server.Channel.Target}/v3/watch"), Cancellation);
            await socket.SendAsync(
                """{"create_request":{"key":"Zm9v"}}"""u8.ToArray(), WebSocketMessageType.Text, endOfMessage: true, Cancellation);
            await socket.ReceiveAsync(new byte[1000], Cancellation);
            Assert.Equal(1, counters["granary.watch.watchers"]);
            if (says)
            {
                // Returns when the server has acknowledged the close.
                await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, Cancellation);
                Assert.Equal(WebSocketCloseStatus.NormalClosure, socket.CloseStatus);
            }
            else
            {
                socket.Abort();
            }

            await Eventually.Holds(
                "its watcher is freed",
                () => Task.FromResult(counters["granary.watch.watchers"] == 0),
                TimeSpan.FromSeconds(60),
                Cancellation);
        }
    }

    [Fact]
    public async Task A_client_that_closes_its_WebSocket_during_a_message_gets_the_close_handshake()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{server.Channel.Target}/v3/watch"), Cancellation);
        await socket.SendAsync(
            """{"create_request":{"key":"Zm9v"}}"""u8.ToArray(), WebSocketMessageType.Text, endOfMessage: true, Cancellation);
        await socket.ReceiveAsync(new byte[1000], Cancellation);

        // More than the connection buffers, so the server is blocked in a send.
        for (var i = 0; i < 16; i++)
        {
            await server.Kv.PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8("foo"), Value = ByteString.CopyFrom(new byte[1 << 20]) },
                cancellationToken: Cancellation);
        }

        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, Cancellation);
        await Eventually.Holds(
            "its watcher is freed", () => Task.FromResult(counters["granary.watch.watchers"] == 0), TimeSpan.FromSeconds(60), Cancellation);
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, Cancellation);
        Assert.Equal(WebSocketCloseStatus.NormalClosure, socket.CloseStatus);
    }

    [Fact]
    public async Task A_fault_in_one_request_is_that_requests_only_and_is_logged_with_its_trace()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var log = new ListLog();
        var front = new HttpDispatcher(
            new HttpHandlers(static _ => Task.CompletedTask, static _ => Task.CompletedTask, static _ => throw new InvalidOperationException("a fault of ours"), PlainKeys: null, Console: null),
            server.Services.GetRequiredService<HealthEndpoints>(),
            new ServerOptions(),
            static () => false,
            log);
        var context = new DefaultHttpContext { RequestServices = server.Services, TraceIdentifier = "the-trace" };
        context.Request.Method = "POST";
        context.Request.Path = "/v3/kv/range";
        context.Request.Body = new MemoryStream("{}"u8.ToArray());
        context.Response.Body = new MemoryStream();
        await front.Serve(context);
        context.Response.Body.Position = 0;
        var body = await new StreamReader(context.Response.Body).ReadToEndAsync(Cancellation);
        Assert.Equal(500, context.Response.StatusCode);
        Assert.DoesNotContain("a fault of ours", body, StringComparison.Ordinal);
        var line = Assert.Single(log.Lines);
        Assert.Contains("the-trace", line, StringComparison.Ordinal);
        Assert.Contains("a fault of ours", line, StringComparison.Ordinal);
        await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);
    }

    private sealed class ListLog : ILoggerFactory, ILogger
    {
        public List<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException("It keeps its lines itself.");

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Add($"{formatter(state, exception)} {exception}");

        public void Dispose()
        {
        }
    }
}
