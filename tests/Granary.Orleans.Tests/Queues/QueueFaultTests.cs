using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>An acknowledged item survives each way in which Orleans' pulling agent, a silo or the store can fail.</summary>
public sealed class QueueFaultTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Items_wait_while_their_subscribers_cannot_be_looked_up()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var lookups = 0;
        await cluster.AddSilo(silo => silo.AddIncomingGrainCallFilter(
            call => call.MethodName == "RegisterProducer" && ++lookups <= 3 ? throw new IOException("no storage") : call.Invoke()));
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Reader("reader").Subscribe(stream.StreamId);

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("reader"));
        Assert.Equal(4, lookups);
    }

    [Fact]
    public async Task A_subscriber_that_leaves_during_the_lookup_costs_another_no_item()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var lookups = 0;
        await cluster.AddSilo(silo => silo.AddOutgoingGrainCallFilter(async call =>
        {
            await call.Invoke();
            if (call.MethodName == "RegisterProducer" && ++lookups == 1)
            {
                await Task.Run(() => cluster.Reader("leaving").Unsubscribe(cluster.Stream<int>("a", "explicit").StreamId));
            }
        }));
        var stream = cluster.Stream<int>("a", "explicit");
        await Task.WhenAll(cluster.Reader("leaving").Subscribe(stream.StreamId), cluster.Reader("staying").Subscribe(stream.StreamId));

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("staying"));
    }

    [Fact]
    public async Task Items_wait_while_no_silo_has_the_class_of_a_required_subscriber()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        cluster.Options += static queues => queues.RequiredSubscribers.Add(nameof(ImplicitReaderGrain));
        await cluster.AddSilo(static silo => silo.Services
            .PostConfigure<GrainTypeOptions>(static types => types.Classes.Remove(typeof(ImplicitReaderGrain)))
            .AddKeyedSingleton<IStreamQueueBalancer, AllQueuesBalancer>(GranaryQueueStreams.ProviderName));

        // The class has never been in the cluster, and then it has left. The queue stays on the silo without it.
        foreach (var key in (string[])["first", "second"])
        {
            await cluster.Stream<int>(key).OnNextAsync(1);
            var worker = await cluster.AddSilo(static silo => silo.Services.Configure<StreamLifecycleOptions>(
                GranaryQueueStreams.ProviderName, static agents => agents.StartupState = StreamLifecycleOptions.RunState.AgentsStopped));
            await cluster.Stream<int>(key).OnNextAsync(2);

            await cluster.AwaitEntries(0);
            Assert.Equal([1, 2], cluster.ReceivedBy(key).Distinct());
            await cluster.Stop(worker);
        }

        Assert.Contains(cluster.Log.Messages, static line => line.Contains("no silo has ImplicitReaderGrain", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_item_outlasts_the_agents_own_retries()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var attempts = 0;
        cluster.OnItem = (_, item) => item == 0 && ++attempts <= 4 ? throw new FormatException() : Task.CompletedTask;
        await cluster.AddSilo(static silo => silo.Services.Configure<StreamPullingAgentOptions>(
            GranaryQueueStreams.ProviderName, static agent => agent.MaxEventDeliveryTime = TimeSpan.FromMilliseconds(200)));

        await cluster.Stream<int>("a").OnNextAsync(0);
        await cluster.Stream<int>("a").OnNextAsync(1);

        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1], cluster.ReceivedBy("a").Distinct());
    }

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
