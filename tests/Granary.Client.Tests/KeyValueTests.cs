using Grpc.Core;

namespace Granary.Client.Tests;

/// <summary>Every kind of read returns what was put.</summary>
public sealed class KeyValueTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_put_key_is_readable_until_it_is_deleted(Way way)
    {
        await using var client = To(way);
        var key = Prefix + "a";
        Assert.Null(await client.GetAsync(key, Cancellation));

        var first = await client.PutAsync(key, "one", cancellationToken: Cancellation);
        var second = await client.PutAsync(key, "two", new PutOptions { ReturnPrevious = true }, Cancellation);
        Assert.Null(first.Previous);
        Assert.Equal("one", second.Previous!.Value.ToString());

        var found = await client.GetAsync(key, Cancellation);
        Assert.Equal(
            new KeyValue { Key = key, Value = "two", CreateRevision = first.Revision, ModRevision = second.Revision, Version = 2, LeaseId = 0 },
            found);

        var deleted = await client.DeleteAsync(key, new DeleteOptions { ReturnPrevious = true }, Cancellation);
        Assert.Equal((1, "two"), (deleted.Deleted, deleted.Previous[0].Value.ToString()));
        Assert.Null(await client.GetAsync(key, Cancellation));
        Assert.Equal(0, (await client.DeleteAsync(key, cancellationToken: Cancellation)).Deleted);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_read_that_omits_the_count_ends_with_its_limit_except_on_etcd(Way way)
    {
        const int Keys = 20;
        await using var client = To(way);
        await client.Txn().Then([.. Enumerable.Range(10, Keys).Select(key => Op.Put($"{Prefix}{key}", ""))]).CommitAsync(Cancellation);

        var read = await client.RangeAsync(KeyRange.Prefix(Prefix), RangeOptions.FirstKey, Cancellation);

        Assert.Equal(($"{Prefix}10", true), (Assert.Single(read.KeyValues).Key.ToString(), read.HasMore));
        Assert.Equal(way == Way.Etcd, read.Count == Keys);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_range_is_read_by_every_option(Way way)
    {
        await using var client = To(way);
        var revisions = new List<long>();
        foreach (var (key, value) in new[] { ("a", "3"), ("b", "1"), ("c", "2"), ("b", "1") })
        {
            revisions.Add((await client.PutAsync(Prefix + key, value, cancellationToken: Cancellation)).Revision);
        }

        Assert.Equal("a b c", await Read(new RangeOptions()));
        Assert.Equal("a b", await Read(new RangeOptions { Limit = 2 }));
        Assert.Equal("c b a", await Read(new RangeOptions { Descending = true }));
        Assert.Equal("b c a", await Read(new RangeOptions { SortBy = SortTarget.Value }));
        Assert.Equal("b c a", await Read(new RangeOptions { SortBy = SortTarget.ModRevision, Descending = true }));
        Assert.Equal("a b c", await Read(new RangeOptions { SortBy = SortTarget.CreateRevision }));
        Assert.Equal("b", await Read(new RangeOptions { SortBy = SortTarget.Version, Descending = true, Limit = 1 }));
        Assert.Equal("a b", await Read(new RangeOptions { Revision = revisions[1] }));
        Assert.Equal("b c", await Read(new RangeOptions { MinCreateRevision = revisions[1] }));
        Assert.Equal("a b", await Read(new RangeOptions { MaxCreateRevision = revisions[1] }));
        Assert.Equal("b", await Read(new RangeOptions { MinModRevision = revisions[3] }));
        Assert.Equal("a c", await Read(new RangeOptions { MaxModRevision = revisions[2] }));
        Assert.Equal("a b c", await Read(new RangeOptions { IsSerializable = true }));

        var keys = await client.RangeAsync(KeyRange.Prefix(Prefix), new RangeOptions { KeysOnly = true, Limit = 1 }, Cancellation);
        Assert.Equal((true, true, 3), (keys.KeyValues[0].Value.IsEmpty, keys.HasMore, keys.Count));
        var counted = await client.RangeAsync(KeyRange.Prefix(Prefix), new RangeOptions { CountOnly = true }, Cancellation);
        Assert.Equal((0, 3), (counted.KeyValues.Count, counted.Count));

        async Task<string> Read(RangeOptions options) =>
            string.Join(
                ' ',
                (await client.RangeAsync(
                    KeyRange.Prefix(Prefix), options, Cancellation)).KeyValues.Select(pair => pair.Key.ToString()[Prefix.Length..]));
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task Pages_are_all_of_one_revision(Way way)
    {
        await using var client = To(way);
        for (var i = 0; i < 50; i++)
        {
            await client.PutAsync($"{Prefix}{i:00}", "before", cancellationToken: Cancellation);
        }

        var seen = new List<string>();
        await foreach (var pair in client.EnumerateAsync(KeyRange.Prefix(Prefix), pageSize: 7, cancellationToken: Cancellation))
        {
            seen.Add($"{pair.Key.ToString()[Prefix.Length..]}={pair.Value}");
            if (seen.Count == 3)
            {
                await client.PutAsync(Prefix + "20", "since", cancellationToken: Cancellation);
                await client.PutAsync(Prefix + "new", "since", cancellationToken: Cancellation);
                await client.DeleteAsync(Prefix + "30", cancellationToken: Cancellation);
            }
        }

        Assert.Equal(Enumerable.Range(0, 50).Select(i => $"{i:00}=before"), seen);

        var tenth = (await client.GetAsync(Prefix + "09", Cancellation))!.ModRevision;
        var then = 0;
        await foreach (var pair in client.EnumerateAsync(KeyRange.Prefix(Prefix), tenth, pageSize: 4, Cancellation))
        {
            Assert.Equal($"{Prefix}{then++:00}", pair.Key.ToString());
        }

        Assert.Equal(10, then);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_rejection_has_the_error_text_of_the_server(Way way)
    {
        await using var client = To(way);
        var empty = await Assert.ThrowsAsync<GranaryException>(() => client.PutAsync("", "value", cancellationToken: Cancellation));
        Assert.Equal((StatusCode.InvalidArgument, "etcdserver: key is not provided", false), (empty.StatusCode, empty.Message, empty.MayHaveHappened));

        var missing = await Assert.ThrowsAsync<GranaryException>(
            () => client.PutAsync(Prefix, "value", new PutOptions { LeaseId = 12345 }, Cancellation));
        Assert.Equal((StatusCode.NotFound, "etcdserver: requested lease not found"), (missing.StatusCode, missing.Message));

        var future = await Assert.ThrowsAsync<GranaryException>(
            () => client.RangeAsync(Prefix, new RangeOptions { Revision = long.MaxValue }, Cancellation));
        Assert.Equal((StatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision"), (future.StatusCode, future.Message));
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_value_larger_than_a_message_of_grpc_by_default_comes_back(Way way)
    {
        await using var client = To(way);
        var value = new byte[1_400_000];
        Random.Shared.NextBytes(value);
        for (var i = 0; i < 5; i++)
        {
            await client.PutAsync($"{Prefix}{i}", value, cancellationToken: Cancellation);
        }

        var all = await client.RangeAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation);
        Assert.All(all.KeyValues, pair => Assert.Equal<Bytes>(value, pair.Value));
        Assert.Equal(5, all.KeyValues.Count);
        await client.DeleteAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation);
    }

    [Theory]
    [InlineData(Way.Etcd)]
    [InlineData(Way.Granary)]
    [InlineData(Way.InProcess)]
    [InlineData(Way.OrleansClient)]
    public async Task A_canceled_call_ends_with_a_cancellation(Way way)
    {
        await using var client = To(way);
        using var canceling = new CancellationTokenSource();
        await canceling.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => client.GetAsync(Prefix, canceling.Token));
    }
}
