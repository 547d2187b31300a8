using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Cluster.Tests.Raft;

/// <summary>With authentication enabled, a read replica needs a verified certificate.</summary>
public sealed class ReadReplicaAccessTests : RaftTest
{
    private const string Remedy = "--peer-trusted-ca-file";

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_replica_without_a_verified_certificate_is_refused(bool hasSelfSignedOne)
    {
        var group = await Found(1, ["--engine=raft", .. hasSelfSignedOne ? [Server.SecurePeers, "--peer-auto-tls"] : (string[])[]]);
        var voter = group.Servers[0];
        var root = await EnableUsers(voter);

        await AssertRefused(group.PrepareReadReplica(), "authentication is enabled", Remedy);

        Assert.Single((await new Protos.Cluster.ClusterClient(voter.Channel).MemberListAsync(new(), root)).Members);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_connected_replica_gets_no_further_write_and_stays_out_until_authentication_is_disabled()
    {
        const string Secret = "written-with-authentication";
        var group = await Found(1, "--engine=raft", "--bcrypt-cost=4");
        var (voter, replica) = (group.Servers[0], group.PrepareReadReplica());
        await replica.StartAgain(Cancellation);

        var root = await EnableUsers(voter);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFromUtf8(Secret) };
        await new KV.KVClient(voter.Channel).PutAsync(put, root);
        Assert.NotEqual(0, await replica.Ended("its refusal", Cancellation));
        Assert.Contains(Remedy, replica.Log, StringComparison.Ordinal);

        // The replica is already waiting when the voter returns.
        await voter.Kill(Cancellation);
        await Task.WhenAll(AssertRefused(replica, Remedy), voter.StartAgain(Cancellation));
        Assert.DoesNotContain(
            Directory.EnumerateFiles(replica.DataDirectory, "*", SearchOption.AllDirectories),
            file => File.ReadAllBytes(file).AsSpan().IndexOf(put.Value.Span) >= 0);

        await new Auth.AuthClient(voter.Channel).AuthDisableAsync(new(), await LogInAsRoot(voter, "r"), cancellationToken: Cancellation);
        await replica.StartAgain(Cancellation);
        Assert.Equal(Secret, await Read(replica, "key"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_replica_with_a_certificate_from_the_CA_serves_and_ends_the_watch_of_a_deleted_user()
    {
        var group = NewGroup(Server.SecurePeers, "--engine=raft", "--bcrypt-cost=4");
        var (voter, replica) = (group.Prepare(1)[0], group.PrepareReadReplica());
        var authority = new Authority(voter.Home, "members");
        foreach (var server in group.Servers)
        {
            var (certificate, key) = authority.Issue(server.MemberName);
            server.Flags.Add($"--peer-cert-file={certificate}");
            server.Flags.Add($"--peer-key-file={key}");
            server.Flags.Add($"--peer-trusted-ca-file={authority.CertificateFile}");
        }

        await voter.StartAgain(Cancellation);
        var root = await EnableUsers(voter);
        var auth = new Auth.AuthClient(voter.Channel);
        await auth.UserAddAsync(new() { Name = "ann", Password = "a" }, root);
        await auth.UserGrantRoleAsync(new() { User = "ann", Role = "root" }, root);
        await replica.StartAgain(Cancellation);

        var login = await new Auth.AuthClient(replica.Channel).AuthenticateAsync(new() { Name = "ann", Password = "a" }, root);
        using var watch = new Watch.WatchClient(replica.Channel).Watch(root.WithHeaders(new() { { "token", login.Token } }));
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("key") };
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = put.Key } }, Cancellation);
        Assert.True((await Next()).Created);
        await new KV.KVClient(voter.Channel).PutAsync(put, root);
        Assert.Single((await Next()).Events);

        await auth.UserDeleteAsync(new() { Name = "ann" }, root);
        await new KV.KVClient(voter.Channel).PutAsync(put, root);
        Assert.EndsWith("permission denied", (await Next()).CancelReason, StringComparison.Ordinal);

        async Task<WatchResponse> Next()
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            return watch.ResponseStream.Current;
        }
    }

    private static async Task<CallOptions> EnableUsers(Server server)
    {
        var (auth, call) = (new Auth.AuthClient(server.Channel), new CallOptions(cancellationToken: Cancellation));
        await auth.UserAddAsync(new() { Name = "root", Password = "r" }, call);
        await auth.UserGrantRoleAsync(new() { User = "root", Role = "root" }, call);
        await auth.AuthEnableAsync(new(), call);
        return call.WithHeaders(await LogInAsRoot(server, "r"));
    }
}
