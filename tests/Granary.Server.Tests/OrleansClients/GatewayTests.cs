using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Client;
using Granary.Orleans.Client;
using Granary.Testing;
using Granary.TestSupport;
using Orleans.Configuration;
using Orleans.Connections.Security;
using Orleans.Runtime;

namespace Granary.Server.Tests.OrleansClients;

/// <summary>The gateway of server processes: its settings, its TLS, and failover between members.</summary>
public sealed class GatewayTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-gateway-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("http://127.0.0.1:0", "", "a port other than 0")]
    [InlineData("unix://gateway", "", "an address and a port")]
    [InlineData("http://0.0.0.0:1", "", "give the host in --initial-advertise-peer-urls")]
    [InlineData("http://127.0.0.1:1", "listen-peer-urls=https://127.0.0.1:2", "would bypass the peer TLS settings")]
    [InlineData("http://127.0.0.1:1", "peer-trusted-ca-file=ca.pem", "would bypass the peer TLS settings")]
    [InlineData("https://127.0.0.1:1", "peer-auto-tls=true", "needs --peer-cert-file, --peer-key-file and --peer-trusted-ca-file")]
    public async Task Settings_that_cannot_work_or_would_leave_the_gateway_open_are_rejected(string url, string other, string expected)
    {
        var options = new GranaryTestServerOptions { Settings = { ["listen-orleans-url"] = url } };
        if (other.Split('=') is [var name, var value])
        {
            options.Settings[name] = value;
        }

        Assert.Contains(
            expected,
            (await Assert.ThrowsAsync<InvalidOperationException>(() => GranaryTestServer.StartAsync(options, Cancellation))).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_cluster_ID_is_discovered_although_other_members_are_down_or_have_no_gateway()
    {
        using var http = new HttpClient();
        await using var withoutGateway = await InProcessServer.Start(Cancellation);
        Uri[] others = [new($"http://127.0.0.1:{LoopbackPorts.Take()}"), new(withoutGateway.Address)];
        var failure = await Assert.ThrowsAsync<HttpRequestException>(() => OrleansClusterId.DiscoverAsync(http, others, Cancellation));
        Assert.Matches($"--listen-orleans-url.*{others[0].Authority}.*404", failure.Message);

        var gateway = new IPEndPoint(IPAddress.Loopback, LoopbackPorts.Take());
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--engine=raft", $"--listen-orleans-url=http://{gateway}");
        var clusterId = await OrleansClusterId.DiscoverAsync(http, [.. others, new(server.Address)], Cancellation);
        await using var client = await OrleansClientHost.Connect([gateway], clusterId);
        Assert.Null(await client.Store.GetAsync("key", Cancellation));
    }

    // Orleans would share the port with the other server.
    [Fact]
    public async Task A_port_in_use_is_rejected()
    {
        var options = new GranaryTestServerOptions { Settings = { ["listen-orleans-url"] = $"http://127.0.0.1:{LoopbackPorts.Take()}" } };
        await using var first = await GranaryTestServer.StartAsync(options, Cancellation);
        var second = await Assert.ThrowsAsync<InvalidOperationException>(() => GranaryTestServer.StartAsync(options, Cancellation));
        Assert.StartsWith("cannot listen for Orleans clients", second.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_TLS_no_client_is_served_while_authentication_is_enabled()
    {
        const string Remedy = "--peer-trusted-ca-file";
        var gateway = new IPEndPoint(IPAddress.Loopback, LoopbackPorts.Take());
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, $"--listen-orleans-url=http://{gateway}", "--bcrypt-cost=4");
        await using var root = new GranaryClient(new GranaryClientOptions
        {
            Endpoints = { server.Address },
            UserName = "root",
            Password = "r",
        });
        await root.Administration.AddUserAsync("root", "r", Cancellation);
        await root.Administration.GrantRoleAsync("root", "root", Cancellation);
        await using (var connected = await OrleansClientHost.Connect([gateway], "granary"))
        {
            await connected.Store.PutAsync("key", "before", cancellationToken: Cancellation);
            await root.Administration.EnableAuthenticationAsync(Cancellation);
            await Assert.ThrowsAsync<GranaryException>(() => connected.Store.PutAsync("key", "after", cancellationToken: Cancellation));
        }

        await server.Stop(Cancellation);
        await server.StartAgain(Cancellation);
        await Assert.ThrowsAnyAsync<OrleansException>(() => OrleansClientHost.Connect([gateway], "granary"));
        Assert.Matches($"Refused the Orleans client .*{Remedy}", server.Log);
        using var http = new HttpClient();
        var refusal = await Assert.ThrowsAsync<HttpRequestException>(
            () => OrleansClusterId.DiscoverAsync(http, [new(server.Address)], Cancellation));
        Assert.Contains(Remedy, refusal.Message, StringComparison.Ordinal);

        await root.Administration.DisableAuthenticationAsync(Cancellation);
        await using var admitted = await OrleansClientHost.Connect([gateway], "granary");
        Assert.Equal("before", (await admitted.Store.GetAsync("key", Cancellation))?.Value.ToString());
    }

    [Fact]
    public async Task With_TLS_only_a_certificate_that_a_member_could_use_is_accepted()
    {
        var authority = new Authority(_directory, "peers");
        var (certificate, key) = authority.Issue("member");
        var revoked = authority.Issue("revoked");
        var gateway = new IPEndPoint(IPAddress.Loopback, LoopbackPorts.Take());
        await using var server = await TestSupport.Server.Start(
            Product.Granary,
            Cancellation,
            $"--listen-orleans-url=https://{gateway}",
            $"--peer-cert-file={certificate}",
            $"--peer-key-file={key}",
            $"--peer-trusted-ca-file={authority.CertificateFile}",
            $"--peer-crl-file={authority.Revoke(revoked.CertificateFile)}",
            "--peer-cert-allowed-cn=application,revoked");

        await Assert.ThrowsAnyAsync<OrleansException>(() => OrleansClientHost.Connect([gateway], "granary"));
        var foreign = new Authority(Directory.CreateDirectory(Path.Combine(_directory, "foreign")).FullName, "foreign").Issue("application");
        foreach (var files in (IEnumerable<(string, string)?>)[null, revoked, authority.Issue("other"), foreign])
        {
            await Assert.ThrowsAnyAsync<OrleansException>(() => Connect(files));
        }

        await using var client = await Connect(authority.Issue("application", hasAddress: false, host: "application.test"));
        await client.Store.PutAsync("key", "value", cancellationToken: Cancellation);
        Assert.Equal("value", (await client.Store.GetAsync("key", Cancellation))?.Value.ToString());

        // A snapshot has several batches.
        await client.Store.PutAsync("large", RandomNumberGenerator.GetBytes(1_400_000), cancellationToken: Cancellation);
        Assert.InRange(
            (await client.Store.SnapshotAsync(Cancellation).ToListAsync(Cancellation)).Sum(static chunk => chunk.Length),
            1_400_000,
            10_000_000);

        Task<OrleansClientHost> Connect((string Certificate, string Key)? files) => OrleansClientHost.Connect([gateway], "granary", client => client.UseTls(tls =>
        {
            tls.LocalCertificate = files is var (file, keyFile) ? X509Certificate2.CreateFromPemFile(file, keyFile) : null;
            tls.ClientCertificateMode = files is null ? RemoteCertificateMode.NoCertificate : tls.ClientCertificateMode;
            tls.OnAuthenticateAsClient = static (_, handshake) => handshake.TargetHost = "127.0.0.1";
            tls.AllowAnyRemoteCertificate();
        }));
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task Calls_and_a_watch_continue_while_each_member_in_turn_is_the_leader_is_frozen_and_is_killed(ClusterEngine engine)
    {
        await using var group = await MemberGroup.Start(Product.Granary, engine, 3, Cancellation);
        var gateways = group.Servers.Select(static _ => new IPEndPoint(IPAddress.Loopback, LoopbackPorts.Take())).ToArray();
        foreach (var (server, gateway) in group.Servers.Zip(gateways))
        {
            await server.Stop(Cancellation);
            server.Flags.Add($"--listen-orleans-url=http://{gateway}");
            await server.StartAgain(Cancellation);
        }

        using var http = new HttpClient();
        var urls = group.Servers.Select(static server => new Uri(server.Address));
        var clusterId = await OrleansClusterId.DiscoverAsync(http, urls, Cancellation);
        await using var client = await OrleansClientHost.Connect(
            gateways, clusterId, static client => client.Configure<GatewayOptions>(static list => list.GatewayListRefreshPeriod = TimeSpan.FromSeconds(1)));
        await using var updates = client.Store.WatchAsync(KeyRange.Prefix("key/"), new WatchOptions { StartRevision = 1 }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        await WriteAndWatch("key/first");

        // Only the leader serves this call, whichever gateway the client is using.
        foreach (var member in await client.Store.Administration.ListMembersAsync(Cancellation))
        {
            await Eventually.Holds(
                "the leadership has moved",
                async () => await Record.ExceptionAsync(() => client.Store.Administration.MoveLeaderAsync(member.Id, Cancellation)) is null,
                Extended,
                Cancellation);
        }

        // A frozen member keeps its connection, so a read has to time out before it is retried.
        foreach (var server in group.Servers)
        {
            Signals.Send(server.ProcessId, Signals.StandStill);
            var failure = await Record.ExceptionAsync(() => client.Store.GetStatusAsync(Cancellation));
            Signals.Send(server.ProcessId, Signals.Continue);
            Assert.Null(failure);
        }

        foreach (var server in group.Servers)
        {
            await server.Kill(Cancellation);
            await WriteAndWatch($"key/{server.Endpoint}");
            await server.StartAgain(Cancellation);
        }

        async Task WriteAndWatch(string key)
        {
            await Eventually.Holds(
                $"{key} is written",
                async () =>
                    await Record.ExceptionAsync(
                        () => client.Store.Txn().If(When.IsMissing(key)).Then(Op.Put(key, "")).CommitAsync(Cancellation)) switch
                {
                    null => true,
                    GranaryException => false,
                    var other => throw new InvalidOperationException("The client has thrown an exception of another type.", other),
                },
                Extended,
                Cancellation);
            Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(Extended, Cancellation));
            Assert.Equal(key, Assert.Single(updates.Current.Events).Key.ToString());
        }
    }
}
