using System.Security.Cryptography;
using Granary.Orleans.Batching;
using Grpc.Core;

namespace Granary.Orleans.Tests.Batching;

/// <summary>Writes that arrive together at a full store have the outcomes that they would have alone.</summary>
public sealed class FullStoreBatchTests
{
    private const int QuotaBytes = 1 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Needs(Need.Etcd)]
    public async Task No_write_that_reports_no_effect_is_stored(Product product)
    {
        await using var server = await Server.Start(product, Cancellation, $"--quota-backend-bytes={QuotaBytes}");
        await using var client = new GranaryClient(server.Address);
        var batcher = StoreBatcher.Of(client);
        await batcher.Requests.Probe();
        var failures = new GranaryException?[32];
        var prefix = "";

        for (var round = 0; round < 2000 && failures.All(static failure => failure is null); round++)
        {
            prefix = $"{round}/";
            failures = await Task.WhenAll(failures.Select((_, index) => Put(batcher, $"{prefix}{index}", bytes: 4000)));
        }

        var stored = await Task.WhenAll(failures.Select((_, index) => batcher.Get($"{prefix}{index}", Cancellation)));
        Assert.Contains(failures, static failure => failure is { StatusCode: StatusCode.ResourceExhausted });
        Assert.All(failures.OfType<GranaryException>(), failure => Assert.Equal(product == Product.Etcd, failure.MayHaveHappened));
        Assert.DoesNotContain(failures.Zip(stored), static write => write is ({ MayHaveHappened: false }, not null));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Needs(Need.Etcd)]
    public async Task Deletions_succeed_among_puts_that_are_rejected(Product product)
    {
        await using var server = await Server.Start(product, Cancellation, $"--quota-backend-bytes={QuotaBytes}");
        await using var client = new GranaryClient(server.Address);
        var batcher = StoreBatcher.Of(client);
        await batcher.Requests.Probe();
        var keys = Enumerable.Range(0, 50).Select(static index => $"old/{index}").ToList();
        await Task.WhenAll(keys.Select(key => Put(batcher, key, bytes: 1)));
        Assert.NotNull(await Put(batcher, "raises the alarm", QuotaBytes));

        var pairs = keys.ConvertAll(key => (Put: Put(batcher, $"new/{key}", bytes: 0), Deletion: Delete(batcher, key)));

        Assert.All(await Task.WhenAll(pairs.Select(static pair => pair.Deletion)), static result => Assert.True(result.HasSucceeded));
        Assert.All(await Task.WhenAll(pairs.Select(static pair => pair.Put)), Assert.NotNull);
        Assert.Empty((await client.RangeAsync(KeyRange.All, cancellationToken: Cancellation)).KeyValues);
    }

    [Fact]
    public async Task Writes_with_a_reserve_succeed_among_puts_that_are_rejected()
    {
        const int Bytes = 2000;
        await using var server = await Server.Start(
            Product.Granary, Cancellation, $"--quota-backend-bytes={QuotaBytes}", "--auto-compaction-mode=adaptive");
        await using var client = new GranaryClient(server.Address);
        var batcher = StoreBatcher.Of(client);
        await batcher.Requests.Probe();
        await Put(batcher, "orleans/c/directory/filler", QuotaBytes / 2);
        await Put(batcher, "orleans/c/directory/overflow", QuotaBytes / 2);
        await Eventually.Holds("the store is full", async () => await Put(batcher, "state", Bytes) is not null, Generous, Cancellation);

        var pairs = Enumerable.Range(0, 50)
            .Select(index => (State: Put(batcher, $"state/{index}", Bytes), Entry: Put(batcher, $"orleans/c/directory/{index}", Bytes)))
            .ToList();

        Assert.All(await Task.WhenAll(pairs.Select(static pair => pair.Entry)), Assert.Null);
        Assert.All(await Task.WhenAll(pairs.Select(static pair => pair.State)), static failure => Assert.False(failure?.MayHaveHappened));
    }

    private static Task<WriteResult> Delete(StoreBatcher batcher, string key) =>
        batcher.Write(new StoreWrite(key, ValueBytes: 0, Op.Delete(key)) { If = [When.Exists(key)] }, Cancellation);

    // The value cannot be compressed, and the condition makes it a nested txn in a batch.
    private static async Task<GranaryException?> Put(StoreBatcher batcher, string key, int bytes)
    {
        var write = StoreWrite.Put(key, RandomNumberGenerator.GetBytes(bytes)) with { If = [When.IsMissing(key)] };
        return (GranaryException?)await Record.ExceptionAsync(() => batcher.Write(write, Cancellation));
    }
}
