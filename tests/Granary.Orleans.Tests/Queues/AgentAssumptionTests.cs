using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Granary.Orleans.Tests.Queues;

/// <summary>One test for each thing that <c>Queues/Agent</c> assumes about Orleans' pulling agent and its subscribers.</summary>
/// <remarks>The assumptions about handshake tokens are in <see cref="SavedTokenTests"/>.</remarks>
public sealed class AgentAssumptionTests(BothServers servers)
{
    private const string Provider = GranaryQueueStreams.ProviderName;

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
    public async Task An_item_reaches_a_grain_that_is_still_in_the_call_in_which_it_subscribed()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var stream = cluster.Stream<int>("early");
        await stream.OnNextAsync(0);
        await cluster.AwaitEntries(0);
        cluster.AfterSubscribe = () => Task.Run(async () =>
        {
            await stream.OnNextAsync(1);
            await stream.OnNextAsync(2);
            await Eventually.Holds("both arrive", () => Task.FromResult(cluster.ReceivedBy("early").Count == 3), Generous, default);
        });

        await cluster.Reader("late").Subscribe(stream.StreamId);

        await cluster.AwaitEntries(0);
        Assert.Equal([1, 2], cluster.ReceivedBy("late"));
    }

    [Fact]
    public async Task A_subscriber_that_is_busy_at_its_first_item_pauses_no_other_stream()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: NeverTimeOut);
        var stream = cluster.Stream<int>("a", "explicit");
        var subscribed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var blocked = cluster.Block("busy");
        cluster.AfterSubscribe = () => Task.WhenAll(Task.Run(subscribed.SetResult), cluster.OnItem("busy", 0));
        var busy = cluster.Reader("busy").Subscribe(stream.StreamId);
        await subscribed.Task.WaitAsync(Generous, Cancellation);
        await stream.OnNextAsync(0);
        await cluster.Await("the agent has read the item", () => cluster.Gauge("granary.queue.backlog") > 0);

        await cluster.Stream<int>("other").OnNextAsync(1);

        await cluster.AwaitItem("other", 1);
        blocked.Dispose();
        await busy;
        await cluster.AwaitItem("busy", 0);
    }

    [Fact]
    public async Task An_item_that_a_stream_filter_rejects_is_passed_without_a_call()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: static silo => silo.AddStreamFilter<EvenNumbers>(Provider));

        await Task.WhenAll(Enumerable.Range(1, 5).Select(item => cluster.Stream<int>("a").OnNextAsync(item)));

        await cluster.AwaitEntries(0);
        Assert.Equal([2, 4], cluster.ReceivedBy("a"));
    }

    [Fact]
    public async Task An_item_whose_delivery_the_call_filter_has_not_seen_stays_in_its_queue()
    {
        var swallowing = ServiceDescriptor.Singleton<IOutgoingGrainCallFilter>(new SwallowingFilter());
        await using var cluster = await QueueCluster.Start(servers, silo: silo => silo.Services.Insert(0, swallowing));

        await cluster.Stream<int>("a").OnNextAsync(0);

        await cluster.Await("it is reported", () => cluster.Log.CountOf("Cannot see whether an item") > 0);
        await cluster.Stop(cluster.Hosts[0]);
        Assert.Equal(1, await cluster.CountEntries());
    }

    [Fact]
    public async Task A_handler_that_finds_an_observer_gone_keeps_its_subscription()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var attempts = 0;
        cluster.OnItem = (_, _) => ++attempts == 1 ? throw QueueCluster.ObserverIsGone() : Task.CompletedTask;
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Reader("reader").Subscribe(stream.StreamId);

        await stream.OnNextAsync(0);
        await stream.OnNextAsync(1);

        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1], cluster.ReceivedBy("reader"));
    }

    [Fact]
    public async Task The_subscription_of_a_client_that_stays_away_is_dropped()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: static silo => silo.Configure<SiloMessagingOptions>(
            static messaging => messaging.ClientDropTimeout = messaging.ResponseTimeout = TimeSpan.FromSeconds(2)));
        var client = await cluster.AddClient();
        await cluster.Stream<int>("a", host: client).SubscribeAsync((int item, StreamSequenceToken? _) => cluster.Receive("client", item));
        await cluster.Stop(client);

        await cluster.Stream<int>("a").OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("a"));
        Assert.Empty(await cluster.ListLetters());
    }

    [Fact]
    public async Task A_client_that_is_briefly_not_available_keeps_its_subscription_also_after_other_failures()
    {
        var attempts = 0;
        await using var cluster = await QueueCluster.Start(servers, silo: silo => silo
            .Configure<SiloMessagingOptions>(static messaging => messaging.ClientDropTimeout = TimeSpan.FromMilliseconds(500))
            .AddOutgoingGrainCallFilter(call => (call.MethodName == "DeliverBatch" ? ++attempts : 0) switch
            {
                1 => throw new FormatException(),
                2 => throw QueueCluster.ObserverIsGone(),
                _ => call.Invoke(),
            }));
        var stream = cluster.Stream<int>("a", "explicit", await cluster.AddClient());
        await stream.SubscribeAsync((int item, StreamSequenceToken? _) => cluster.Receive("client", item));

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("client"));
    }

    [Fact]
    public async Task A_subscriber_without_an_observer_responds_without_reading_the_items()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.RetryTime = TimeSpan.FromMilliseconds(100));
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Grain<IForgetfulGrain>("reader").Subscribe(stream.StreamId);
        await cluster.Grain<IForgetfulGrain>("reader").Deactivate();

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Contains("has not resumed its subscription", Assert.Single(await cluster.ListLetters()).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_handler_of_a_batch_gets_all_items_again_after_its_failure()
    {
        await using var cluster = await QueueCluster.Start(servers);
        List<int> sizes = [];
        var stream = cluster.Stream<int>("a", "explicit");
        await stream.SubscribeAsync((IList<SequentialItem<int>> batch) =>
        {
            sizes.Add(batch.Count);
            return sizes.Count == 1 ? throw new FormatException() : Task.CompletedTask;
        });

        await stream.OnNextBatchAsync([0, 1, 2]);

        await cluster.AwaitEntries(0);
        Assert.Equal([3, 3], sizes);
    }

    [Fact]
    public async Task A_conflict_in_the_middle_of_a_message_still_deactivates_the_grain()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var contexts = cluster.Services.GetRequiredService<IGrainContextAccessor>();
        HashSet<ActivationId> activations = [];
        cluster.OnItem = (_, item) =>
        {
            activations.Add(contexts.GrainContext.ActivationId);
            return item == 1 && activations.Count == 1 ? throw new InconsistentStateException("A conflict.") : Task.CompletedTask;
        };

        await cluster.Stream<int>("a", SavingReaderGrain.Namespace).OnNextBatchAsync([0, 1, 2]);

        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1, 2], await cluster.Grain<ISavingReaderGrain>("a").Saved());
    }

    [Fact]
    public async Task A_subscriber_that_does_not_respond_does_not_keep_the_agent_from_stopping()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: NeverTimeOut);
        using var blocked = cluster.Block("blocked");
        await cluster.Stream<int>("blocked").OnNextAsync(0);
        await cluster.Stream<int>("other").OnNextAsync(0);
        await cluster.AwaitEntries(1);

        await cluster.RestartAgents().WaitAsync(Generous, Cancellation);

        await cluster.Stream<int>("other").OnNextAsync(1);
        await cluster.AwaitItem("other", 1);
        blocked.Dispose();
        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("blocked"));
    }

    [Fact]
    public async Task An_idle_stream_leaves_nothing_in_the_PubSubStore_and_can_be_used_again()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: DropIdleStreamsSoon);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(order => cluster.Stream<int>($"{order}").OnNextAsync(0)));
        await cluster.Stream<int>("unread", "explicit").OnNextAsync(0);
        await cluster.AwaitEntries(0);

        await cluster.AwaitKeys(cluster.PubSubPrefix, 0);

        await cluster.Reader("late").Subscribe(cluster.Stream<int>("0").StreamId);
        await cluster.Stream<int>("0").OnNextAsync(1);
        await cluster.AwaitItem("late", 1);
    }

    [Fact]
    public async Task A_stream_whose_last_subscriber_leaves_has_no_key_in_the_PubSubStore()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Reader("reader").Subscribe(stream.StreamId);
        await stream.OnNextAsync(0);
        await cluster.AwaitEntries(0);

        await cluster.Reader("reader").Unsubscribe(stream.StreamId);

        await cluster.AwaitKeys(cluster.PubSubPrefix, 0);
    }

    [Fact]
    public async Task The_streams_of_a_silo_that_could_not_unregister_leave_only_their_subscriptions()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: static silo => silo.AddOutgoingGrainCallFilter(
            static call => call.MethodName == "UnregisterProducer" ? throw new IOException("killed") : call.Invoke()));
        await cluster.Reader("reader").Subscribe(cluster.Stream<int>("0").StreamId);
        await Task.WhenAll(Enumerable.Range(0, 150).Select(order => cluster.Stream<int>($"{order}").OnNextAsync(0)));
        await cluster.Stream<int>("ä/%/state").OnNextAsync(0);
        await cluster.AwaitEntries(0);
        await cluster.Stop(cluster.Hosts[0]);
        Assert.Equal(151, await cluster.CountKeys(cluster.PubSubPrefix));

        await cluster.AddSilo(DropIdleStreamsSoon);

        await cluster.AwaitKeys(cluster.PubSubPrefix, 1);
        await cluster.Stream<int>("0").OnNextAsync(1);
        await cluster.AwaitItem("reader", 1);
    }

    private static void DropIdleStreamsSoon(ISiloBuilder silo) => silo.Services.Configure<StreamPullingAgentOptions>(
        Provider, static agent => agent.StreamInactivityPeriod = TimeSpan.FromMilliseconds(500));

    private static void NeverTimeOut(ISiloBuilder silo) => silo.Configure<SiloMessagingOptions>(
        static messaging => messaging.ResponseTimeout = messaging.SystemResponseTimeout = TimeSpan.FromHours(1));

    private sealed class EvenNumbers : IStreamFilter
    {
        public bool ShouldDeliver(StreamId streamId, object item, string? filterData) => (int)item % 2 == 0;
    }

    private sealed class SwallowingFilter : IOutgoingGrainCallFilter
    {
        public Task Invoke(IOutgoingGrainCallContext context)
        {
            if (context.MethodName != "DeliverBatch")
            {
                return context.Invoke();
            }

            context.Result = null;
            return Task.CompletedTask;
        }
    }
}
