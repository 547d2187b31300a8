namespace Granary.Client.Tests;

/// <summary>A client with a prefix neither sees nor changes other keys.</summary>
public sealed class PrefixTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task Ranges_txns_and_watches_stay_within_the_prefix(Way way)
    {
        await using var client = To(way);
        await client.Txn().Then(Op.Put($"{Prefix}a", ""), Op.Put($"{Prefix}b0", "")).CommitAsync(Cancellation);
        var confined = client.WithPrefix(Prefix).WithPrefix("b/");
        var first = await confined.PutAsync("x", "1", cancellationToken: Cancellation);
        var txn = await confined.Txn()
            .If(When.Exists("x"))
            .Then(Op.Txn([When.Exists("x")], [Op.Put("y", "2")], []), Op.Range(KeyRange.From("y")))
            .CommitAsync(Cancellation);
        Assert.Equal("y", Assert.Single(txn.Results[1].Range!.KeyValues).Key.ToString());
        Assert.Equal(["x", "y"], await Keys(confined, KeyRange.All));
        Assert.Equal([$"{Prefix}b/x", $"{Prefix}b/y"], await Keys(client, KeyRange.Prefix($"{Prefix}b/")));

        await client.PutAsync($"{Prefix}b0", "again", cancellationToken: Cancellation);
        await confined.DeleteAsync(KeyRange.All, cancellationToken: Cancellation);
        Assert.Equal([$"{Prefix}a", $"{Prefix}b0"], await Keys(client, KeyRange.Prefix(Prefix)));
        var updates = confined.WatchAsync(KeyRange.All, new WatchOptions { StartRevision = first.Revision - 1 }, Cancellation);
        var events = await updates.SelectMany(static update => update.Events).Take(4).ToListAsync(Cancellation);
        Assert.Equal(["x", "y", "x", "y"], events.Select(static change => change.Key.ToString()));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Locks_and_the_keys_of_leases_are_confined(Product product)
    {
        await using var client = To(product);
        var confined = client.WithPrefix($"{Prefix}a/");
        await using var held = await confined.LockAsync("lock", cancellationToken: Cancellation);
        Assert.Null(await client.TryLockAsync($"{Prefix}a/lock", cancellationToken: Cancellation));

        var lease = (await confined.GetAsync(held.Key, Cancellation))!.LeaseId;
        await client.PutAsync($"{Prefix}b", "", new PutOptions { LeaseId = lease }, Cancellation);
        Assert.Equal([held.Key], (await confined.GetLeaseAsync(lease, withKeys: true, Cancellation))!.Keys);
        Assert.Throws<ArgumentException>(() => client.WithPrefix(""));
    }

    private static ValueTask<List<string>> Keys(IGranaryClient client, KeyRange range) =>
        client.EnumerateAsync(range, pageSize: 1).Select(static one => one.Key.ToString()).ToListAsync(Cancellation);
}
