using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Activations;

/// <summary>The limits of one write hold together.</summary>
public sealed class WriteLimitTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_write_at_every_limit_is_stored(Product product)
    {
        await using var cluster = await Start(servers.Of(product).Address);

        await cluster.Call(grain => WriteAtLimits(grain, round: 1, noteBytes: 900_000));
        await cluster.Handle(grain => WriteAtLimits(grain, round: 2, noteBytes: 900_000));
        await cluster.Call(grain => WriteAtLimits(grain, round: 3, noteBytes: 0));

        await cluster.AwaitItem("19", 3);
        Assert.Equal([1, 2, 3], cluster.ReceivedBy("19"));
        Assert.Equal(50, await cluster.States().FindByPrefix<Draft>("tag", "").CountAsync(Cancellation));
        Assert.Equal(50, await cluster.States().FindByPrefix<Draft>("tag", "3").CountAsync(Cancellation));
        Assert.Equal(40, await cluster.CountKeys($"orleans/{cluster.Id}/due/"));
    }

    [Theory]
    [InlineData(Product.Etcd, "--max-txn-ops", 40)]
    [InlineData(Product.Granary, "--max-request-bytes", 300_000)]
    public async Task A_server_with_a_lower_limit_is_named_with_the_remedy(Product product, string flag, int limit)
    {
        await using var server = await Server.Start(product, Cancellation, $"{flag}={limit}");
        await using var cluster = await Start(server.Address);

        var refusal = await Assert.ThrowsAsync<OrleansException>(() => cluster.Call(grain => WriteAtLimits(grain, 1, noteBytes: 0)));

        Assert.Contains($"raise the server's {flag}", refusal.InnerException!.Message, StringComparison.Ordinal);
        Assert.Null(await cluster.Stored());
    }

    // Spaces and CJK characters are those that grow most in a key.
    private static Task WriteAtLimits(ScriptGrain grain, int round, int noteBytes)
    {
        var streams = grain.GetStreamProvider(GranaryQueueStreams.ProviderName);
        grain.Draft.State.Note = new string('n', noteBytes);
        grain.Draft.State.Tags = [.. Enumerable.Range(0, 50).Select(i => $"{round}.{i}".PadRight(1024))];
        for (var i = 0; i < 20; i++)
        {
            var later = DateTimeOffset.UtcNow.AddDays(round);
            grain.Outbox.Schedule(streams.GetStream<byte[]>("unread", "later"), new byte[12_500], later, $"{i}".PadRight(256, '語'));
            grain.Outbox.Add(grain.Stream($"{i}"), round);
        }

        return grain.Draft.WriteStateAsync();
    }

    private static async Task<QueueCluster> Start(string address)
    {
        var cluster = new QueueCluster(address);
        await cluster.AddSilo(static silo => silo.AddGranaryIndex<Draft>("tag", static draft => draft.Tags, unique: true));
        return cluster;
    }
}
