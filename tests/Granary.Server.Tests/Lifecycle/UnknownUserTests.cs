using Granary.TestSupport;
using TestServer = Granary.TestSupport.Server;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>A process without HOME whose UID has no passwd entry, as in some containers.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.UserNamespaces)]
public sealed class UnknownUserTests
{
    private static readonly string[] Launcher = ["unshare", "--user", "--map-user=54321", "env", "--unset=HOME"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_and_a_command_use_tls()
    {
        await using var server = TestServer.NotStarted(Product.Granary, "--engine=memory");
        var authority = new Authority(server.Home, "ca");
        var (certificate, key) = authority.Issue("server");
        var url = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        Array.ForEach([$"--listen-client-urls={url}", $"--cert-file={certificate}", $"--key-file={key}"], server.Flags.Add);
        server.Launcher = Launcher;
        await server.StartAgain(Cancellation);

        string[] command = [.. Launcher, GranaryProgram.UnderTest, "top", "--endpoints", url, "--cacert", authority.CertificateFile];
        var run = await Tool.End(Tool.Start(command[0], command[1..]), Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Members_use_peer_tls()
    {
        await using var first = TestServer.NotStarted(Product.Granary, "--engine=raft", TestServer.SecurePeers, "--peer-auto-tls");
        await using var second = TestServer.NotStarted(Product.Granary, [.. first.Flags]);
        foreach (var member in (TestServer[])[first, second])
        {
            member.Launcher = Launcher;
            member.Flags.Add($"--name={member.MemberName}");
            member.Flags.Add($"--listen-peer-urls={member.PeerAddress}");
            member.Flags.Add($"--initial-advertise-peer-urls={member.PeerAddress}");
            member.Flags.Add($"--initial-cluster={first.MemberName}={first.PeerAddress},{second.MemberName}={second.PeerAddress}");
            member.Flags.Add("--election-timeout=5000");
        }

        await Task.WhenAll(first.StartAgain(Cancellation), second.StartAgain(Cancellation));
        Assert.Equal("OK\n", (await Tool.Etcdctl(second, Cancellation, "put", "a", "1")).Output);
    }
}
