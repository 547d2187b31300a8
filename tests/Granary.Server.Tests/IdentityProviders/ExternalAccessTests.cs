using System.Net;
using System.Net.Http.Headers;
using System.Net.WebSockets;
using System.Text;
using Granary.Client;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.TestSupport;
using Grpc.Core;
using static Granary.Server.Tests.IdentityProviders.IssuerServer;

namespace Granary.Server.Tests.IdentityProviders;

/// <summary>What an external identity may do, through each adapter.</summary>
[Collection(nameof(IssuerServer))]
[Trait(Tier.Name, Tier.Native)]
public sealed class ExternalAccessTests(IssuerServer fixture)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private TestIssuer Issuer => fixture.Main;

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Roles_come_from_all_matching_rules_and_a_revocation_applies_to_a_cached_token()
    {
        await AsRoot(
            "role add own", "role grant-permission own write own",
            "user add oidc:test:cy --no-password", "user grant-role oidc:test:cy own");
        var token = Issuer.Token("cy", "unknown", "devs");
        using var client = fixture.Client(token);
        await client.Txn().Then(Op.Put("own", "1"), Op.Put("app/cy", "1")).CommitAsync(Cancellation);
        Assert.Equal(["app", "own"], (await fixture.WhoAmI(token)).Roles);
        Assert.Single(await client.Administration.GetPermissionsAsync("app", Cancellation));
        await AssertDenied(client.GetAsync("own", Cancellation));
        await AssertDenied(client.Administration.ListUsersAsync(Cancellation));
        await client.GetAsync("app/cy", Cancellation);

        await AsRoot("user revoke-role oidc:test:cy own");
        await AssertDenied(client.PutAsync("own", "2", cancellationToken: Cancellation));
        await AsRoot("user grant-role oidc:test:cy root");
        Assert.Contains("root", await client.Administration.ListUsersAsync(Cancellation));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task No_name_gives_the_permissions_of_a_local_user_or_of_another_rule()
    {
        await AsRoot("user add oidc:test:local --new-user-password=p", "user grant-role oidc:test:local root");
        string[] tokens =
        [
            Issuer.Token("root", "root", "app"), Issuer.Token("local"), Issuer.Token("devs"), Issuer.Token("ann", "Devs"),
            Issuer.Token("ann", "x\noidc-group:test:devs"), fixture.Failing.Token("ann", "devs"),
        ];
        foreach (var token in tokens)
        {
            using var client = fixture.Client(token);
            await AssertDenied(client.GetAsync("app/a", Cancellation));
            await AssertDenied(client.PutAsync("app/a", "1", cancellationToken: Cancellation));
            await AssertDenied(client.GrantExpiringLeaseAsync(Generous, Cancellation));
            await AssertDenied(client.Administration.GetRolesOfAsync("oidc:test:local", Cancellation));
        }
    }

    // Each token is new, so that no adapter depends on another's cache entry.
    [Fact]
    public async Task JSON_WebSockets_and_plain_keys_accept_the_token()
    {
        const string Range = """{"key":"YXBwL2h0dHA="}""";
        var basic = Convert.ToBase64String(Encoding.UTF8.GetBytes($"oidc-token:{Issuer.Token("basic", "devs")}"));
        await Send(HttpMethod.Put, "/kv/app/http", new("Bearer", Issuer.Token("plain", "devs")), "blue");
        Assert.Equal("blue", await Send(HttpMethod.Get, "/kv/app/http", new("Basic", basic)));
        Assert.Matches("Ymx1ZQ==", await Send(HttpMethod.Post, "/v3/kv/range", new("Bearer", Issuer.Token("json", "devs")), Range));
        var denied = await Assert.ThrowsAsync<HttpRequestException>(() => Send(HttpMethod.Get, "/kv/other", new("Basic", basic)));
        Assert.Equal(HttpStatusCode.Forbidden, denied.StatusCode);

        using var socket = new ClientWebSocket { Options = { Proxy = null } };
        socket.Options.AddSubProtocol("Bearer");
        socket.Options.AddSubProtocol(Issuer.Token("socket", "devs"));
        await socket.ConnectAsync(new Uri($"ws://{fixture.Server.Endpoint}/v3/watch"), Cancellation);
        await socket.SendAsync(Encoding.UTF8.GetBytes($"{{\"create_request\":{Range}}}"), WebSocketMessageType.Text, true, Cancellation);
        var buffer = new byte[4096];
        var response = Encoding.UTF8.GetString(buffer, 0, (await socket.ReceiveAsync(buffer, Cancellation)).Count);
        Assert.EndsWith("\"created\":true}}", response.TrimEnd(), StringComparison.Ordinal);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Etcdctl_logs_in_with_the_token_as_its_password_and_is_audited_under_the_identity()
    {
        var put = await Tool.Etcdctl(
            fixture.Server, Cancellation, $"--user=oidc-token:\uFEFF{Issuer.Token("ctl", "devs")}\r\n", "put", "app/c", "1");
        Assert.True(put.ExitCode == 0, put.All);
        await fixture.Logged("Auth/Authenticate", "\"oidc:test:ctl\"");
        await fixture.Logged("KV/Put", "\"oidc:test:ctl\"");
        Assert.Matches(
            "authentication failed", (await Tool.Etcdctl(fixture.Server, Cancellation, "--user=oidc-token:wrong", "get", "app/c")).All);
    }

    [Fact]
    public async Task A_session_and_its_watch_end_with_the_token()
    {
        using var writer = fixture.Client(Issuer.Token("writer", "devs"));

        // On a busy machine a short token may expire before its watch exists.
        for (var life = TimeSpan.FromSeconds(2); ; life *= 2)
        {
            Assert.True(life < Generous, "The login or the watch is always rejected.");
            var token = Issuer.Token(DateTimeOffset.UtcNow + life, "ann", "devs");
            var login = new AuthenticateRequest { Name = "oidc-token", Password = token };
            var session = new Auth.AuthClient(fixture.Server.Channel)
                .AuthenticateAsync(login, cancellationToken: Cancellation).ResponseAsync;
            if (await Record.ExceptionAsync(() => session) is not null)
            {
                continue;
            }

            using var watch = new Watch.WatchClient(fixture.Server.Channel).Watch(With((await session).Token));
            await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Bytes("app/late") } }, Cancellation);
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
            if (watch.ResponseStream.Current.Canceled)
            {
                continue;
            }

            await fixture.BecomesInvalid((await session).Token);
            var put = await writer.PutAsync("app/late", "secret", cancellationToken: Cancellation);
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
            Assert.Equal((0, put.Revision - 1), (watch.ResponseStream.Current.Events.Count, watch.ResponseStream.Current.Header.Revision));
            var end = await Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext(Cancellation));
            Assert.Equal(StatusCode.Unauthenticated, end.StatusCode);
            return;
        }
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task An_identity_without_a_rule_of_its_own_has_its_usage_and_a_request_rate()
    {
        await AsRoot("user add oidc-group:test:admins --no-password", "user grant-role oidc-group:test:admins root");
        var (admin, root) = (new KeyspaceAdmin.KeyspaceAdminClient(fixture.Server.Channel), Issuer.Token("admin", "admins"));
        using var client = fixture.Client(Issuer.Token("busy", "devs"));
        await Eventually.Holds(
            "the usage names the identity",
            async () => await Read() is null && (await admin.UsageAsync(new(), With(root))).Users.Any(u => u.Name == "oidc:test:busy"),
            Generous,
            Cancellation);

        var ofGroup = admin.LimitSetAsync(new() { Limit = new() { User = "oidc-group:test:devs", MaxRequestsPerSecond = 1 } }, With(root));
        Assert.Matches("a group cannot", (await Record.ExceptionAsync(() => ofGroup.ResponseAsync))?.Message);

        await admin.LimitSetAsync(new() { Limit = new Limit { User = "oidc:test:busy", MaxRequestsPerSecond = 1 } }, With(root));
        await Eventually.Holds(
            "the rate applies", async () => (await Read())?.Message == "etcdserver: too many requests", Generous, Cancellation);

        ValueTask<Exception?> Read() => Record.ExceptionAsync(() => client.GetAsync("app/a", Cancellation));
    }

    private static async Task AssertDenied(Task call) =>
        Assert.Equal("etcdserver: permission denied", (await Assert.ThrowsAsync<GranaryException>(() => call)).Message);

    private Task AsRoot(params string[] commands) => AuthSetup.AsRoot(fixture.Server, Cancellation, commands);

    private async Task<string> Send(HttpMethod method, string path, AuthenticationHeaderValue credentials, string? body = null)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = new HttpRequestMessage(method, fixture.Server.Address + path) { Headers = { Authorization = credentials } };
        request.Content = body is null ? null : new StringContent(body);
        using var response = await http.SendAsync(request, Cancellation);
        return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(Cancellation);
    }
}
