using System.Net.Security;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>Traffic between members: encryption, peer authentication, and what each member knows about the others' clients.</summary>
[Needs(Need.Postgres)]
public sealed class PostgresPeerTests : PostgresTest
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-peers-").FullName;

    /// <summary>How members are secured.</summary>
    public enum Security
    {
        Authority,

        /// <summary>Only the root CA above the members' CA is trusted, so each member presents the intermediate certificates.</summary>
        Chain,
        ByThemselves,
    }

    [Theory]
    [Trait(Tier.Name, Tier.Native)]
    [InlineData(Security.Authority)]
    [InlineData(Security.Chain)]
    [InlineData(Security.ByThemselves)]
    public async Task Known_members_connect_over_TLS_and_other_processes_are_rejected(Security security)
    {
        var authority = new Authority(_directory, "members");
        var signer = security == Security.Chain ? new Authority(_directory, "department", authority) : authority;
        var first = await Secured("first");
        var second = await Secured("second");
        Assert.Equal(2, await Put(second, "a", "1"));
        Assert.Equal("1", (await Get(first, "a"))!.Value.ToStringUtf8());
        Assert.Equal("1", (await Get(second, "a"))!.Value.ToStringUtf8());

        // Connects in plain text, without a certificate, and with a certificate from another CA.
        var stranger = new Authority(_directory, "strangers").Issue("stranger");
        using var strangers = System.Security.Cryptography.X509Certificates.X509Certificate2.CreateFromPemFile(stranger.CertificateFile, stranger.KeyFile);
        Assert.True(await IsTurnedAway(first, certificate: null));
        Assert.True(await IsTurnedAway(first, strangers));
        using var plain = new TcpClient();
        await plain.ConnectAsync("127.0.0.1", new Uri(first.PeerAddress).Port, Cancellation);
        await plain.GetStream().WriteAsync(new byte[64], Cancellation);
        Assert.Equal(0, await ReadToEnd(plain.GetStream()));

        async Task<Server> Secured(string name)
        {
            string[] flags = ["--peer-auto-tls"];
            if (security != Security.ByThemselves)
            {
                var (certificate, key) = signer.Issue(name, hasChain: security == Security.Chain);
                flags = ["--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", authority.CertificateFile, "--peer-client-cert-auth"];
            }

            var server = NotStarted(null, [Server.SecurePeers, .. flags]);
            await server.StartAgain(Cancellation);
            return server;
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_certificate_may_name_only_the_host_of_the_peer_url_and_no_other()
    {
        var authority = new Authority(_directory, "members");
        var first = Named("first", "localhost");
        await first.StartAgain(Cancellation);
        var second = Named("second", "elsewhere.example");
        await second.StartAgain(Cancellation);
        Assert.Equal(2, await Put(second, "a", "1"));

        var third = Named("third", "localhost");
        var starting = third.StartAgain(Cancellation);
        await Eventually.Holds(
            "the other name is rejected",
            () => Task.FromResult(third.Log.Contains("subject: CN=second", StringComparison.Ordinal)),
            Generous,
            Cancellation);
        Assert.DoesNotContain("subject: CN=first", third.Log, StringComparison.Ordinal);
        await second.Stop(Cancellation);
        await starting;

        Server Named(string name, string host)
        {
            var (certificate, key) = authority.Issue(name, host, hasAddress: false);
            var port = LoopbackPorts.Take();
            return NotStarted(
                null,
                [
                    $"--listen-peer-urls=https://127.0.0.1:{port}", $"--initial-advertise-peer-urls=https://localhost:{port}", $"--peer-cert-file={certificate}",
                    $"--peer-key-file={key}", $"--peer-trusted-ca-file={authority.CertificateFile}", "--peer-client-cert-auth",
                ]);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_token_is_good_on_every_member_as_soon_as_its_client_has_it()
    {
        var first = await Leader("--bcrypt-cost=4");
        var second = await Follower("--bcrypt-cost=4");
        var auth = new Auth.AuthClient(second.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "r" }, cancellationToken: Cancellation);
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
        await MustShareTokens();

        // One member loaded from its disk the state that the other built by applying records.
        var headers = await LogInAsRoot(second, "r");
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "late", Password = "l" }, headers, cancellationToken: Cancellation);
        await second.Stop(Cancellation);
        await second.StartAgain(Cancellation);
        await MustShareTokens();

        foreach (var server in (Server[])[first, second])
        {
            Assert.Equal("etcdserver: user name is empty", (await Assert.ThrowsAsync<RpcException>(() => Put(server, "a", "1"))).Status.Detail);
            Assert.Equal("etcdserver: user name is empty", (await Assert.ThrowsAsync<RpcException>(() => Get(server, "a"))).Status.Detail);
        }

        async Task MustShareTokens()
        {
            foreach (var (giver, other) in ((Server, Server)[])[(first, second), (second, first)])
            {
                var token = await LogInAsRoot(giver, "r");
                await new KV.KVClient(other.Channel)
                    .PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a") }, token, cancellationToken: Cancellation);
                await new KV.KVClient(giver.Channel)
                    .RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("a") }, token, cancellationToken: Cancellation);
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_port_of_another_member_is_not_taken()
    {
        var first = await Leader();
        var refused = await NotStarted(null, $"--listen-peer-urls={first.PeerAddress}").StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("cannot listen for peers on", refused.Said, StringComparison.Ordinal);
        Assert.Equal(2, await Put(first, "a", "1"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_replica_that_differs_is_found_and_its_member_is_named()
    {
        const string flag = "--corrupt-check-time=500ms";
        var leader = await Leader(flag);
        await Put(leader, "a", "right");
        await Put(leader, "b", "b");
        await Follower(flag);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => Put(leader, $"k{i}", "v")));

        // A member that joins now reads a different value than the others have.
        await Database.Execute(
            "UPDATE granary.log SET record = decode(replace(encode(record, 'hex'), encode('right', 'hex'), encode('wrong', 'hex')), 'hex')",
            Cancellation);
        var wrong = await Follower(flag);
        Assert.Equal("wrong", (await Get(wrong, "a", isSerializable: true))!.Value.ToStringUtf8());
        var members = (await new Protos.Cluster.ClusterClient(leader.Channel).MemberListAsync(
            new MemberListRequest(), cancellationToken: Cancellation)).Members;
        var maintenance = new Maintenance.MaintenanceClient(leader.Channel);
        Google.Protobuf.Collections.RepeatedField<AlarmMember> alarms = [];
        await Eventually.Holds(
            "there is an alarm",
            async () => (alarms = (await maintenance.AlarmAsync(new AlarmRequest(), cancellationToken: Cancellation)).Alarms).Count > 0,
            Generous,
            Cancellation);
        Assert.Equal((AlarmType.Corrupt, members.Single(member => member.Name == wrong.MemberName).ID), (Assert.Single(alarms).Alarm, alarms[0].MemberID));
        Assert.Equal(StatusCode.DataLoss, (await Assert.ThrowsAsync<RpcException>(() => Put(wrong, "a", "1"))).StatusCode);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_replica_that_differs_is_not_served_with_the_initial_corruption_check()
    {
        const string flag = "--experimental-initial-corrupt-check";
        var leader = await Leader(flag);
        await Put(leader, "a", "right");
        Assert.Equal("right", (await Get(await Follower(flag), "a"))!.Value.ToStringUtf8());

        await Database.Execute(
            "UPDATE granary.log SET record = decode(replace(encode(record, 'hex'), encode('right', 'hex'), encode('wrong', 'hex')), 'hex')",
            Cancellation);
        var refused = await NotStarted(null, flag).StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("differs from the other members' replicas at revision 2", refused.Said, StringComparison.Ordinal);
        Assert.Equal(3, await Put(leader, "a", "right"));
    }

    /// <summary>Whether the server closes a connection, during the handshake or as soon as data is sent.</summary>
    private static async Task<bool> IsTurnedAway(Server server, System.Security.Cryptography.X509Certificates.X509Certificate2? certificate)
    {
        using var client = new TcpClient();
        await client.ConnectAsync("127.0.0.1", new Uri(server.PeerAddress).Port, Cancellation);
        await using var tls = new SslStream(client.GetStream());
        try
        {
            await tls.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    TargetHost = "127.0.0.1",
                    RemoteCertificateValidationCallback = static (_, shown, _, _) => shown is not null,
                    ClientCertificates = certificate is null ? null : [certificate],
                },
                Cancellation);
            await tls.WriteAsync(new byte[64], Cancellation);
            return await ReadToEnd(tls) == 0;
        }
        catch (Exception exception) when (exception is IOException or System.Security.Authentication.AuthenticationException)
        {
            return true;
        }
    }

    private static async Task<int> ReadToEnd(Stream stream)
    {
        try
        {
            return await stream.ReadAsync(new byte[1024], Cancellation);
        }
        catch (IOException)
        {
            return 0;
        }
    }
}
