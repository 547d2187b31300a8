using System.Net.Sockets;

namespace Granary.Cluster.Tests.Raft;

/// <summary>The peer port: TLS, foreign connections, and host names.</summary>
public sealed class RaftPeerTests : RaftTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Only_a_member_with_a_certificate_from_the_CA_is_admitted()
    {
        var group = NewGroup(Server.SecurePeers);
        var servers = group.Prepare(3);
        var (authority, foreign) = (new Authority(servers[0].Home, "members"), new Authority(servers[0].Home, "strangers"));
        foreach (var server in servers)
        {
            var (certificate, key) = (server == servers[2] ? foreign : authority).Issue(server.MemberName);
            new List<string> { $"--peer-cert-file={certificate}", $"--peer-key-file={key}", $"--peer-trusted-ca-file={authority.CertificateFile}" }.ForEach(server.Flags.Add);
        }

        var stranger = servers[2].StartAgain(Cancellation);
        await Task.WhenAll(servers.Take(2).Select(static server => server.StartAgain(Cancellation)));
        await Write(servers[0], "a", "1");
        await Write(servers[1], "b", "2");
        await Logs(servers[0], "issuer: CN=strangers");
        Assert.Equal(2, (await MembersOf(servers[0])).Count(static member => member.Name.Length > 0));

        // The files are reloaded.
        authority.Issue(servers[2].MemberName);
        await stranger;
        Assert.Equal("2", await Read(servers[2], "b"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Members_with_generated_certificates_form_a_cluster_that_survives_foreign_connections()
    {
        var group = await Found(2, Server.SecurePeers, "--peer-auto-tls");
        Assert.Contains("does not authenticate", group.Servers[0].Log, StringComparison.Ordinal);
        foreach (var bytes in (byte[][])[[], [.. "G"u8], [.. "GET /members HTTP/1.1\r\n\r\n"u8], [.. "GRANARY RAFT 1\0"u8], [.. "GRANARY RAFT 1\u0001"u8, .. new byte[64]]])
        {
            using var foreign = new TcpClient();
            await foreign.ConnectAsync("127.0.0.1", new Uri(group.Servers[0].PeerAddress).Port, Cancellation);
            await foreign.GetStream().WriteAsync(bytes, Cancellation);
        }

        await Write(group.Servers[1], "a");
        await AssertEqualReplicas(group.Servers);
    }

    // Each member gets a mount namespace with the test's hosts file, which requires root.
    [Fact]
    [Needs(Need.Mounts)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Names_may_resolve_late_and_change()
    {
        var group = NewGroup();
        var servers = group.Prepare(3);
        var hosts = Path.Combine(servers[0].Home, "hosts");
        var resolvers = Path.Combine(servers[0].Home, "nsswitch.conf");
        await File.WriteAllTextAsync(hosts, "", Cancellation);
        await File.WriteAllTextAsync(resolvers, "hosts: files\n", Cancellation);
        foreach (var server in servers)
        {
            server.Launcher = ["unshare", "--mount", "sh", "-c", "mount --bind \"$0\" /etc/hosts && mount --bind \"$1\" /etc/nsswitch.conf && shift && exec \"$@\"", hosts, resolvers];
            server.Flags.Add($"--initial-cluster={string.Join(',', servers.Select(static one => $"{one.MemberName}={UrlOf(one)}"))}");
            server.Flags.Add($"--initial-advertise-peer-urls={UrlOf(server)}");
        }

        var starting = group.StartAll(Cancellation);
        await Logs(servers[0], "does not resolve to an address");
        await WriteHosts("127.0.0.1");
        await starting;
        await Write(servers[0], "a", "1");

        // The member moves before its name does, as a rescheduled pod may.
        await servers[0].Kill(Cancellation);
        var port = new Uri(servers[0].PeerAddress).Port;
        servers[0].Flags.Add($"--listen-peer-urls=http://127.0.0.1:{port},http://127.0.0.2:{port}");
        await servers[0].StartAgain(Cancellation);
        await WriteHosts("127.0.0.2");
        await Logs(servers[0], "no longer resolves to 127.0.0.1");

        // The .NET client reports a connection that it opens while the server stops as an internal error.
        await Eventually.Holds("the server has restarted", () => Task.FromResult(HasRestarted(servers[0].Log)), Extended, Cancellation);
        await Write(servers[0], "b");

        await servers[0].Kill(Cancellation);
        servers[0].Flags.Add($"--listen-peer-urls=http://127.0.0.2:{port}");
        await servers[0].StartAgain(Cancellation);
        await servers[1].Kill(Cancellation);
        await AssertEqualReplicas(servers[0], servers[2]);

        static bool HasRestarted(string log) => log.Split("no longer resolves")[^1].Contains("ready to serve", StringComparison.Ordinal);

        static string UrlOf(Server server) => $"http://{server.MemberName}.test:{new Uri(server.PeerAddress).Port}";

        Task WriteHosts(string first) =>
            File.WriteAllLinesAsync(
                hosts, servers.Select(server => $"{(server == servers[0] ? first : "127.0.0.1")} {server.MemberName}.test"), Cancellation);
    }
}
