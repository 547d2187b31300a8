using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Granary.Orleans.Tests.Queues;

/// <summary>How a queue finds its subscribers and calls them, and what it assumes about their side in Orleans.</summary>
/// <remarks>The assumptions about handshake tokens are in <see cref="SavedTokenTests"/>.</remarks>
public sealed class DeliveryTests(BothServers servers)
{
    private const string Provider = GranaryQueueStreams.ProviderName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Items_wait_while_their_subscribers_cannot_be_looked_up()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var storage = new ObservedStorage();
        await cluster.AddSilo(storage.AddTo);
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Reader("reader").Subscribe(stream.StreamId);
        var lookups = 0;
        storage.AfterRead = () => ++lookups <= 2 ? throw new IOException("no storage") : Task.CompletedTask;

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("reader"));
        Assert.Equal(1, cluster.Log.CountOf("its subscriptions cannot be read: no storage"));
    }

    [Fact]
    public async Task A_subscriber_that_joins_or_leaves_during_a_lookup_costs_no_one_an_item()
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        var storage = new ObservedStorage();
        await cluster.AddSilo(storage.AddTo);
        var stream = cluster.Stream<int>("a", "explicit");
        await Task.WhenAll(cluster.Reader("leaving").Subscribe(stream.StreamId), cluster.Reader("staying").Subscribe(stream.StreamId));
        storage.AfterRead = () =>
        {
            storage.AfterRead = static () => Task.CompletedTask;
            return Task.Run(async () =>
            {
                await cluster.Reader("leaving").Unsubscribe(stream.StreamId);
                await cluster.Reader("joining").Subscribe(stream.StreamId);
                await stream.OnNextAsync(1);
            });
        };

        await stream.OnNextAsync(0);

        await Task.WhenAll(cluster.AwaitItem("staying", 1), cluster.AwaitItem("joining", 1));
        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1], cluster.ReceivedBy("staying"));
        Assert.Equal([1], cluster.ReceivedBy("joining"));
        Assert.Empty(cluster.ReceivedBy("leaving"));
    }

    [Fact]
    public async Task A_subscriber_that_joins_during_a_backlog_starts_at_its_end()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var stream = cluster.Stream<int>("a");
        using var blocked = cluster.Block("a");
        await stream.OnNextAsync(0);
        await cluster.Await("the delivery has begun", () => cluster.Attempts == 1);

        await cluster.Reader("late").Subscribe(stream.StreamId);
        await stream.OnNextAsync(1);

        await cluster.AwaitItem("late", 1);
        blocked.Dispose();
        await cluster.AwaitEntries(0);
        Assert.Equal([1], cluster.ReceivedBy("late"));
    }

    [Fact]
    public async Task A_failing_delivery_is_shown_from_its_first_failure_until_it_succeeds()
    {
        await using var cluster = await QueueCluster.Start(servers);
        cluster.OnItem = static (_, item) => item == 0 ? throw new FormatException("no such account") : Task.CompletedTask;
        var stream = cluster.Stream<int>("a");

        await stream.OnNextAsync(0);
        await stream.OnNextAsync(1);

        await cluster.AwaitKeys($"orleans/{cluster.Id}/failures/", 1);
        var failing = Assert.Single(await cluster.Letters.ListFailingAsync(Cancellation));
        Assert.Equal((stream.StreamId, "implicitreader/a"), (failing.StreamId, $"{failing.Subscriber}"));
        Assert.Equal("System.FormatException: no such account", failing.Error);
        Assert.InRange(failing.Attempts, 1, cluster.Attempts);
        Assert.Equal(1, cluster.Log.CountOf("implicitreader/a has failed at an item"));

        cluster.OnItem = static (_, _) => Task.CompletedTask;
        await cluster.AwaitKeys($"orleans/{cluster.Id}/failures/", 0);
        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1], cluster.ReceivedBy("a"));
    }

    [Fact]
    public async Task An_observer_is_notified_before_its_item_becomes_a_dead_letter()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.RetryTime = TimeSpan.FromMilliseconds(100));
        List<Exception> errors = [];
        var stream = cluster.Stream<int>("a", "explicit");
        await stream.SubscribeAsync(static (int _, StreamSequenceToken? _) => throw new FormatException(), error =>
        {
            errors.Add(error);
            return Task.CompletedTask;
        });

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.IsType<StreamEventDeliveryFailureException>(Assert.Single(errors));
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
        await cluster.Await("the item is read", () => cluster.Gauge("granary.queue.backlog") > 0);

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
    public async Task A_stream_filter_gets_the_data_of_each_subscription()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: static silo => silo.AddStreamFilter<EvenNumbers>(Provider));
        var stream = cluster.Stream<int>("a", "explicit");
        await stream.SubscribeAsync(new Reader(cluster), token: null, filterData: "odd");

        await Task.WhenAll(Enumerable.Range(1, 4).Select(item => stream.OnNextAsync(item)));

        await cluster.AwaitEntries(0);
        Assert.Equal([1, 3], cluster.ReceivedBy("filtered"));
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
    public async Task A_subscriber_that_does_not_respond_does_not_keep_the_reader_from_stopping()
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
        await using var cluster = await QueueCluster.Start(servers);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(order => cluster.Stream<int>($"{order}").OnNextAsync(0)));
        await cluster.Stream<int>("unread", "explicit").OnNextAsync(0);
        await cluster.AwaitEntries(0);

        Assert.Equal(0, await cluster.CountKeys(cluster.PubSubPrefix));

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
    public async Task The_agents_of_an_earlier_release_are_removed_and_their_subscriptions_stay()
    {
        await using var cluster = await QueueCluster.Start(servers);
        await cluster.Reader("reader").Subscribe(cluster.Stream<int>("0").StreamId);
        var runtime = Type.GetType(Internals.OrleansInternals.PubSubRuntimeType)!;
        var pubSub = (IStreamPubSub)runtime.GetMethod("PubSub")!
            .Invoke(cluster.Services.GetRequiredService(runtime), [StreamPubSubType.ExplicitGrainBasedOnly])!;
        var silo = cluster.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var agent = SystemTargetGrainId.Create(SystemTargetGrainId.CreateGrainType("stream.agent"), silo).GrainId;
        var streams = Enumerable.Range(0, 151).Select(order => cluster.Stream<int>(order < 150 ? $"{order}" : "ä/%/state"));
        await Task.WhenAll(streams.Select(stream => pubSub.RegisterProducer(new(Provider, stream.StreamId), agent, Cancellation)));
        await cluster.Stop(cluster.Hosts[0]);
        Assert.Equal(151, await cluster.CountKeys(cluster.PubSubPrefix));

        await cluster.AddSilo(static silo => silo.Services.Configure<StreamPullingAgentOptions>(
            Provider, static agent => agent.StreamInactivityPeriod = TimeSpan.FromMilliseconds(500)));

        await cluster.AwaitKeys(cluster.PubSubPrefix, 1);
        await cluster.Stream<int>("0").OnNextAsync(1);
        await cluster.AwaitItem("reader", 1);
    }

    [Fact]
    public async Task A_grain_publishes_two_types_to_a_stream_of_objects()
    {
        await using var cluster = await QueueCluster.Start(servers);

        await OneTxn.AccountCluster.In(cluster, "producer", grain =>
        {
            var stream = grain.GetStreamProvider(Provider).GetStream<object>(OneTxn.TillGrain.Namespace, "a");
            grain.Outbox.Add(stream, "a name");
            grain.Outbox.Add(stream, 7);
            return grain.State.WriteStateAsync();
        });

        await cluster.AwaitItem("a", 7);
        Assert.Empty(await cluster.ListLetters());
    }

    private static void NeverTimeOut(ISiloBuilder silo) => silo.Configure<SiloMessagingOptions>(
        static messaging => messaging.ResponseTimeout = messaging.SystemResponseTimeout = TimeSpan.FromHours(1));

    private sealed class EvenNumbers : IStreamFilter
    {
        public bool ShouldDeliver(StreamId streamId, object item, string? filterData) => (int)item % 2 == (filterData == "odd" ? 1 : 0);
    }

    private sealed class Reader(QueueCluster cluster) : IAsyncObserver<int>
    {
        public Task OnNextAsync(int item, StreamSequenceToken? token = null) => cluster.Receive("filtered", item);

        public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
    }

    /// <summary>A storage of the application for the provider's subscriptions.</summary>
    private sealed class ObservedStorage : IGrainStorage
    {
        private IGrainStorage _inner = null!;

        public Func<Task> AfterRead { get; set; } = static () => Task.CompletedTask;

        public void AddTo(ISiloBuilder silo) => silo.Services.AddKeyedSingleton<IGrainStorage>(Provider, (services, _) =>
        {
            _inner = services.GetRequiredKeyedService<IGrainStorage>("PubSubStore");
            return this;
        });

        public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            await _inner.ReadStateAsync(stateName, grainId, grainState);
            await AfterRead();
        }

        public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            _inner.WriteStateAsync(stateName, grainId, grainState);

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            _inner.ClearStateAsync(stateName, grainId, grainState);
    }
}
