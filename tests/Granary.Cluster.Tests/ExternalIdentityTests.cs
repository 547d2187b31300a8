using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>An identity provider's token on several members.</summary>
[Needs(Need.Etcd)]
public sealed class ExternalIdentityTests : GroupTest
{
    private const string Rule = "oidc-group:test:devs";

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Every_member_accepts_a_token_and_applies_a_revocation()
    {
        using var issuer = new TestIssuer();
        var group = Own(new RaftGroup(Product.Granary, "--election-timeout=5000", "--bcrypt-cost=4", issuer.Flag));
        await group.Found(2, Cancellation);
        await AuthSetup.Enable(group.Servers[0], Cancellation, Rule);
        var token = issuer.Token("ann", "devs");
        foreach (var server in group.Servers)
        {
            await AwaitPut(server, token, StatusCode.OK);
            Assert.Equal(StatusCode.PermissionDenied, (await Put(server, issuer.Token("root", "root"))).StatusCode);
        }

        await AuthSetup.AsRoot(group.Servers[0], Cancellation, $"user revoke-role {Rule} app");
        foreach (var server in group.Servers)
        {
            Assert.Equal(StatusCode.PermissionDenied, (await Put(server, token)).StatusCode);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.GitHistory)]
    public async Task Tokens_are_rejected_until_the_last_member_is_upgraded()
    {
        using var issuer = new TestIssuer();
        var release = await Releases.Program(Releases.BeforeVersion3, Cancellation);
        var group = Own(new RaftGroup(Product.Granary, "--election-timeout=3000", "--bcrypt-cost=4") { Program = release });
        await group.Found(2, Cancellation);
        var (first, second, token) = (group.Servers[0], group.Servers[1], issuer.Token("ann", "devs"));
        await AuthSetup.Enable(first, Cancellation, Rule);

        await Upgrade(first);
        await AwaitPut(first, token, StatusCode.FailedPrecondition);
        Assert.Contains("need cluster version 3, but it is 2", (await Put(first, token)).Detail, StringComparison.Ordinal);

        await Upgrade(second);
        await AwaitPut(first, token, StatusCode.OK);
        await AwaitPut(second, token, StatusCode.OK);

        async Task Upgrade(Server server)
        {
            await server.Stop(Cancellation);
            server.Program = null;
            server.Flags.Add(issuer.Flag);
            await server.StartAgain(Cancellation);
        }
    }

    private static Task AwaitPut(Server server, string token, StatusCode code) =>
        Eventually.Holds($"a put returns {code}", async () => (await Put(server, token)).StatusCode == code, Generous, Cancellation);

    private static async Task<Status> Put(Server server, string token)
    {
        var put = new KV.KVClient(server.Channel).PutAsync(
            new PutRequest { Key = Utf8Text.Bytes("app/a") },
            new Metadata { { "token", token } },
            DateTime.UtcNow + Generous,
            Cancellation);
        return await Record.ExceptionAsync(() => put.ResponseAsync) is RpcException failure ? failure.Status : put.GetStatus();
    }
}
