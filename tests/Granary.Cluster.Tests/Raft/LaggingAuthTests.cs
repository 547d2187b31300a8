using Grpc.Core;

namespace Granary.Cluster.Tests.Raft;

/// <summary>Calls with a token at a follower that has not applied the latest changes to authentication.</summary>
[Needs(Need.Etcd, Need.Linux)]
public sealed class LaggingAuthTests : RaftTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_follower_does_not_ignore_a_token_before_it_learns_that_authentication_is_enabled()
    {
        var group = await Found(3, "--bcrypt-cost=4");
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        await Write(follower, "key", "value");
        group.Partition(follower, group.Servers.Where(server => server != follower));
        await AuthSetup.Enable(leader, Cancellation);
        var (kv, key) = (new KV.KVClient(follower.Channel), Utf8Text.Bytes("key"));

        using var read = kv.RangeAsync(
            new RangeRequest { Key = key }, await LogInAsRoot(leader, "root"), DateTime.UtcNow + Generous, Cancellation);

        // This call follows on the same connection, and needs no token yet.
        await kv.RangeAsync(new RangeRequest { Key = key, Serializable = true }, cancellationToken: Cancellation);
        group.Heal();

        // A follower that has missed the login rejects the token, so that the client logs in again.
        if (await Record.ExceptionAsync(() => read.ResponseAsync) is { } failure)
        {
            Assert.Equal("etcdserver: invalid auth token", Assert.IsType<RpcException>(failure).Status.Detail);
        }

        var headers = await LogInAsRoot(follower, "root");
        Assert.Single((await kv.RangeAsync(new RangeRequest { Key = key }, headers, cancellationToken: Cancellation)).Kvs);
    }
}
