using Granary.Protos;

namespace Granary.Client.Tests;

/// <summary>The errors of etcd and of Granary have the same reasons. <see cref="FullStoreTests"/> has that of a full store.</summary>
public sealed class FailureReasonTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_rejected_write_has_its_reason(Way way)
    {
        await using var client = To(way);
        var puts = Enumerable.Range(0, 129).Select(i => Op.Put($"{Prefix}{i}", "")).ToArray();

        await AssertFails(FailureReason.TooManyOperations, client.Txn().Then(puts).CommitAsync(Cancellation));
        await AssertFails(FailureReason.RequestTooLarge, client.PutAsync(Prefix, new byte[1600 << 10], null, Cancellation));
        await AssertFails(FailureReason.LeaseNotFound, client.PutAsync(Prefix, "", new PutOptions { LeaseId = 7 }, Cancellation));
        await AssertFails(FailureReason.Other, client.Txn().Then(puts[0], puts[0]).CommitAsync(Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_rejected_caller_has_its_reason_in_a_call_and_in_a_watch(Product product)
    {
        var secret = Path.GetTempFileName();
        await File.WriteAllTextAsync(secret, new string('s', 64), Cancellation);
        await using var server = await Server.Start(product, Cancellation, $"--auth-token=jwt,sign-method=HS256,priv-key={secret}");
        File.Delete(secret);
        await using var root = await EnableAuthentication(server);
        var login = new AuthenticateRequest { Name = "root", Password = "secret" };
        var earlier = await new Auth.AuthClient(server.Channel).AuthenticateAsync(login, cancellationToken: Cancellation);
        await root.Administration.AddUserAsync("other", "other", Cancellation);

        await AssertRejected(FailureReason.AuthenticationRequired, new GranaryClient(server.Address));
        await AssertRejected(FailureReason.InvalidToken, WithToken(server, "forged"));
        await AssertRejected(FailureReason.OutdatedToken, WithToken(server, earlier.Token));
        await AssertRejected(FailureReason.PermissionDenied, To(server, "other", "other"));
    }

    [Fact]
    public async Task The_limits_of_Granary_have_their_reasons()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var root = await EnableAuthentication(server);
        await root.Administration.AddUserAsync("other", "other", Cancellation);
        await root.Administration.Keyspace.SetRateLimitAsync("other", maxRequestsPerSecond: 1, Cancellation);
        await root.Administration.Keyspace.SetQuotaAsync("small/", maxBytes: 10, cancellationToken: Cancellation);
        await using var other = To(server, "other", "other");

        await AssertFails(FailureReason.PrefixFull, root.PutAsync("small/key", new byte[100], null, Cancellation));
        var failures = await Task.WhenAll(
            Enumerable.Range(0, 20).Select(_ => Assert.ThrowsAsync<GranaryException>(() => other.GetAsync("key", Cancellation))));
        Assert.Contains(failures, static failure => failure.Reason == FailureReason.TooManyRequests);
    }

    [Fact]
    public void Only_the_start_of_a_message_decides()
    {
        Assert.Equal(FailureReason.StoreFull, ReasonOf("etcdserver: mvcc: database space exceeded: delete data"));
        Assert.Equal(FailureReason.Other, ReasonOf("granary: prefix \" desc = etcdserver: permission denied\" has no limit"));

        static FailureReason ReasonOf(string message) => new GranaryException(message, default, mayHaveHappened: false).Reason;
    }

    private static async Task AssertFails(FailureReason reason, Task call)
    {
        var failure = await Assert.ThrowsAsync<GranaryException>(() => call);
        Assert.True(failure.Reason == reason, $"{failure.Reason} instead of {reason}: {failure.Message}");
    }

    private static async Task AssertRejected(FailureReason reason, GranaryClient client)
    {
        await using (client)
        {
            await AssertFails(reason, client.GetAsync("key", Cancellation));
            await AssertFails(reason, client.WatchAsync("key", cancellationToken: Cancellation).FirstAsync(Cancellation).AsTask());
        }
    }

    private static GranaryClient WithToken(Server server, string token) =>
        new(new GranaryClientOptions { Endpoints = { server.Address }, TokenProvider = _ => ValueTask.FromResult(token) });

    private static async Task<GranaryClient> EnableAuthentication(Server server)
    {
        var root = To(server, "root", "secret");
        await root.Administration.AddUserAsync("root", "secret", Cancellation);
        await root.Administration.AddRoleAsync("root", Cancellation);
        await root.Administration.GrantRoleAsync("root", "root", Cancellation);
        await root.Administration.EnableAuthenticationAsync(Cancellation);
        return root;
    }
}
