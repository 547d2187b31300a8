using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Orleans.Tests.Queues;

/// <summary>No item counts as delivered to a subscriber that has not had it.</summary>
public sealed class AbsentSubscriberTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Only_the_items_of_an_absent_class_wait_and_they_arrive_when_it_returns()
    {
        await using var cluster = await StartWebSilo();
        await cluster.Reader("explicit").Subscribe(cluster.Stream<int>("known").StreamId);

        // The reader has looked this stream up before the class's first start.
        await cluster.Stream<int>("known").OnNextAsync(0);
        await cluster.AwaitEntries(0);
        var worker = await AddWorker(cluster);
        await cluster.Stream<int>("known").OnNextAsync(1);
        await cluster.AwaitEntries(0);
        await cluster.Stop(worker);

        await Task.WhenAll(cluster.Stream<int>("known").OnNextAsync(2), cluster.Stream<int>("new").OnNextAsync(2));
        await cluster.Stream<int>("other", SavingReaderGrain.Namespace).OnNextAsync(2);
        await Task.WhenAll(cluster.AwaitItem("explicit", 2), cluster.AwaitItem("other", 2));
        await cluster.Await("the wait is logged", () => cluster.Log.CountOf($"no silo has {typeof(ImplicitReaderGrain)}") > 0);
        await cluster.AwaitEntries(2);
        await AddWorker(cluster);

        await cluster.AwaitEntries(0);
        Assert.Equal([1, 2], cluster.ReceivedBy("known"));
        Assert.Equal([2], cluster.ReceivedBy("new"));
        Assert.Equal([0, 1, 2], cluster.ReceivedBy("explicit"));
        Assert.Empty(await cluster.ListLetters());
    }

    [Fact]
    public async Task Items_wait_for_a_required_class_that_has_never_started()
    {
        await using var cluster = await StartWebSilo(static queues => queues.RequiredSubscribers.Add(nameof(ImplicitReaderGrain)));
        await cluster.Stream<int>("a").OnNextAsync(1);
        await cluster.Await("the wait is logged", () => cluster.Log.CountOf("no silo has ImplicitReaderGrain") > 0);

        await AddWorker(cluster);

        await cluster.AwaitEntries(0);
        Assert.Equal([1], cluster.ReceivedBy("a"));
    }

    [Fact]
    public async Task The_items_of_a_retired_class_are_deleted()
    {
        await using var cluster = await StartWebSilo();
        var subscribers = cluster.Services.GetRequiredService<QueueSubscribers>();
        var worker = await AddWorker(cluster);
        await Eventually.Holds("the class runs", async () => await subscribers.ListAbsentAsync(Cancellation) is [], Generous, Cancellation);
        await Assert.ThrowsAsync<InvalidOperationException>(() => subscribers.RetireAsync(nameof(ImplicitReaderGrain), Cancellation));
        await cluster.Stop(worker);
        await cluster.Stream<int>("a").OnNextAsync(1);
        await cluster.Await("the wait is logged", () => cluster.Log.CountOf("QueueSubscribers.RetireAsync") > 0);
        Assert.Equal([typeof(ImplicitReaderGrain).FullName!], await subscribers.ListAbsentAsync(Cancellation));

        Assert.True(await subscribers.RetireAsync(nameof(ImplicitReaderGrain), Cancellation));

        await cluster.AwaitEntries(0);
        Assert.False(await subscribers.RetireAsync(nameof(ImplicitReaderGrain), Cancellation));
    }

    [Fact]
    public async Task Subscriptions_outlast_a_PubSubStore_in_memory_and_its_removal()
    {
        await using var cluster = await QueueCluster.Start(servers, silo: static silo => silo.AddMemoryGrainStorage("PubSubStore"));
        await cluster.Reader("reader").Subscribe(cluster.Stream<int>("a", "explicit").StreamId);
        await cluster.Stop(cluster.Hosts[0]);
        await cluster.AddSilo();

        await cluster.Stream<int>("a", "explicit").OnNextAsync(1);

        await cluster.AwaitEntries(0);
        Assert.Equal([1], cluster.ReceivedBy("reader"));
    }

    [Fact]
    public async Task An_item_of_another_type_becomes_a_dead_letter_without_a_delay()
    {
        await using var cluster = await QueueCluster.Start(servers);

        await cluster.Stream<object>("a").OnNextAsync(1L);
        await cluster.Stream<object>("a").OnNextAsync(2);

        await cluster.AwaitEntries(0);
        Assert.Equal([2], cluster.ReceivedBy("a"));
        Assert.Contains("is a System.Int64, but its subscriber takes System.Int32", Assert.Single(await cluster.ListLetters()).Error);
    }

    [Fact]
    public async Task A_stream_whose_key_fits_no_subscriber_stops_no_other()
    {
        await using var cluster = await QueueCluster.Start(servers);

        await cluster.Stream<int>("no number", NumberedReaderGrain.Namespace).OnNextAsync(1);
        await cluster.Stream<int>("7", NumberedReaderGrain.Namespace).OnNextAsync(2);

        await cluster.AwaitEntries(0);
        Assert.Equal([2], cluster.ReceivedBy("7"));
        Assert.Contains("is not a valid key for its subscriber", Assert.Single(await cluster.ListLetters()).Error);
    }

    [Fact]
    public async Task A_token_of_another_stream_skips_no_item_of_the_same_revision()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var first = cluster.Stream<int>("a", SavingReaderGrain.Namespace);
        var second = cluster.Stream<int>("a", SavingReaderGrain.SecondNamespace);

        await OneTxn.AccountCluster.In(cluster, "producer", grain =>
        {
            grain.Outbox.Add(first, 1);
            grain.Outbox.Add(second, 2);
            return grain.State.WriteStateAsync();
        });

        await cluster.AwaitEntries(0);
        Assert.Equal([1, 2], (await cluster.Grain<ISavingReaderGrain>("a").Saved()).Order());
        Assert.Equal(1, cluster.Log.CountOf("with the token of another stream"));
    }

    [Fact]
    public async Task A_stream_that_was_dropped_among_many_idle_ones_finds_its_subscribers_again()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.MaxIdleStreams = 20);
        await cluster.Reader("explicit").Subscribe(cluster.Stream<int>("0").StreamId);

        await Parallel.ForAsync(0, 400, Cancellation, async (key, _) => await cluster.Stream<int>($"{key}").OnNextAsync(1));

        await cluster.AwaitEntries(0);
        Assert.Equal(1, await cluster.CountKeys(cluster.PubSubPrefix));
        await cluster.Stream<int>("0").OnNextAsync(2);
        await Task.WhenAll(cluster.AwaitItem("0", 2), cluster.AwaitItem("explicit", 2));
        Assert.All(Enumerable.Range(1, 399), key => Assert.Equal([1], cluster.ReceivedBy($"{key}")));
    }

    // The queue stays on the silo without the class.
    private static Task<IHost> AddWorker(QueueCluster cluster) =>
        cluster.AddSilo(static silo => silo.Services.Configure<StreamLifecycleOptions>(
            GranaryQueueStreams.ProviderName, static agents => agents.StartupState = StreamLifecycleOptions.RunState.AgentsStopped));

    private Task<QueueCluster> StartWebSilo(Action<GranaryQueueOptions>? queues = null) =>
        QueueCluster.Start(servers, queues, static silo => silo.Services
            .PostConfigure<GrainTypeOptions>(static types => types.Classes.Remove(typeof(ImplicitReaderGrain)))
            .AddKeyedSingleton<IStreamQueueBalancer, AllQueuesBalancer>(GranaryQueueStreams.ProviderName));

    [ImplicitStreamSubscription(Namespace)]
    internal sealed class NumberedReaderGrain(QueueCluster cluster) : Grain, IGrainWithIntegerKey, IStreamSubscriptionObserver
    {
        public const string Namespace = "numbered";

        public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>()
            .ResumeAsync((int item, StreamSequenceToken? _) => cluster.Receive($"{this.GetPrimaryKeyLong()}", item));
    }
}
