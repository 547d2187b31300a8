using Microsoft.Extensions.Logging;

namespace Granary.Client.Tests;

/// <summary>Locks among pollers, other keys and rate limits.</summary>
public sealed class ContentionTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_failed_attempt_writes_nothing_and_names_a_key_that_is_no_contender(Product product)
    {
        var log = new RecordedLog();
        using var loggers = new LoggerFactory([log]);
        var options = new GranaryClientOptions { Endpoints = { Of(product).Address }, LoggerFactory = loggers };
        await using var client = new GranaryClient(options);
        var data = await client.PutAsync($"{Prefix}orders/1", "", cancellationToken: Cancellation);
        Assert.Null(await client.TryLockAsync($"{Prefix}orders", cancellationToken: Cancellation));
        Assert.Equal(1, log.CountOf($"blocked by '{Prefix}orders/1'"));

        await client.PutAsync(Prefix, "", cancellationToken: Cancellation);
        var updates = client.WatchAsync(KeyRange.Prefix(Prefix), new WatchOptions { StartRevision = data.Revision + 1 }, Cancellation);
        Assert.Equal(Prefix, (await updates.FirstAsync(Cancellation)).Events[0].Key.ToString());
    }

    [Fact]
    public async Task A_rate_limit_only_delays_a_release_and_a_waiter()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--bcrypt-cost=4");
        await using var root = To(server, "root", "secret");
        await root.Administration.AddRoleAsync("app", Cancellation);
        await root.Administration.GrantPermissionAsync("app", new(KeyRange.All, PermissionKind.ReadWrite), Cancellation);
        foreach (var user in (string[])["root", "app"])
        {
            await root.Administration.AddUserAsync(user, "secret", Cancellation);
            await root.Administration.GrantRoleAsync(user, user, Cancellation);
        }

        await root.Administration.Keyspace.SetRateLimitAsync("app", 5, Cancellation);
        await root.Administration.EnableAuthenticationAsync(Cancellation);
        await using var app = To(server, "app", "secret");
        var held = await app.LockAsync("lock", Extended, Cancellation);
        await Eventually.Holds("a read is rejected", IsRejected, Generous, Cancellation);
        var waiting = app.LockAsync("lock", Extended, Cancellation);
        await held.DisposeAsync();
        Assert.Null(await root.GetAsync(held.Key, Cancellation));
        await using var next = await waiting;

        Task<bool> IsRejected() => Task.WhenEach(Enumerable.Range(0, 100).Select(_ => app.GetAsync("a", Cancellation)))
            .AnyAsync(static read => read.Exception is not null, Cancellation).AsTask();
    }
}
