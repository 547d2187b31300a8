using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>An acknowledged item survives each way in which a silo or the store can fail.</summary>
public sealed class QueueFaultTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Undelivered_items_and_their_subscription_survive_a_stop_of_all_silos()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        cluster.OnItem = static (_, item) => item > 0 ? throw new FormatException() : Task.CompletedTask;
        var first = await cluster.AddSilo();
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Reader("reader").Subscribe(stream.StreamId);
        for (var item = 0; item < 4; item++)
        {
            await stream.OnNextAsync(item);
        }

        await cluster.AwaitEntries(3);
        await cluster.Stop(first);
        cluster.OnItem = static (_, _) => Task.CompletedTask;
        await cluster.AddSilo();

        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1, 2, 3], cluster.ReceivedBy("reader"));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task No_item_is_skipped_through_rebalancing_compactions_and_kills_of_the_store(Product product)
    {
        var random = new Random(Seeds.Next());
        await using var server = await Server.Start(product, Cancellation);
        await using var cluster = new QueueCluster(server.Address) { Options = static _ => { } };
        await cluster.AddSilo();
        var published = new int[8];
        for (var stream = 0; stream < published.Length; stream++)
        {
            await cluster.Reader($"explicit-{stream}").Subscribe(cluster.Stream<int>($"{stream}").StreamId);
        }

        var faults = InjectFaults();
        await Task.WhenAll([faults, Repeat(Compact), .. published.Select((_, stream) => Repeat(() => Publish(stream)))]);

        await cluster.AwaitEntries(0);
        Assert.All(published, (count, stream) =>
        {
            Assert.Equal(Enumerable.Range(0, count), cluster.ReceivedBy($"{stream}").Distinct().Take(count));
            Assert.Equal(Enumerable.Range(0, count), cluster.ReceivedBy($"explicit-{stream}").Distinct().Take(count));
        });

        async Task InjectFaults()
        {
            Queue<IHost> further = [];
            for (var step = 0; step < 12; step++)
            {
                await cluster.AwaitItem("0", published[0] + 5);
                if (random.Next(4) == 0)
                {
                    await server.Kill(Cancellation);
                    await server.StartAgain(Cancellation);
                }
                else if (further.Count > random.Next(2))
                {
                    await cluster.Stop(further.Dequeue());
                }
                else
                {
                    further.Enqueue(await cluster.AddSilo());
                }
            }
        }

        async Task Publish(int stream)
        {
            await cluster.Stream<int>($"{stream}").OnNextAsync(published[stream]);
            published[stream]++;
        }

        async Task Compact() => await cluster.Store.CompactAsync((await cluster.Store.PutAsync("compacted", "")).Revision);

        async Task Repeat(Func<Task> call)
        {
            while (await Task.WhenAny(faults, Task.Delay(20, Cancellation)) != faults)
            {
                Assert.True(await Record.ExceptionAsync(call) is null or GranaryException);
            }
        }
    }
}
