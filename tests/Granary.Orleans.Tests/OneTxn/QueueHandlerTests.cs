using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Configuration;
using Orleans.Streams;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Each item of an <see cref="IQueueHandler{TItem}"/> takes effect exactly once, or becomes a dead letter.</summary>
public sealed class QueueHandlerTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Waiting_items_of_several_streams_share_writes_and_leave_no_key(Product product)
    {
        await using var cluster = await Start(product);
        var third = cluster.Stream<int>("any", "explicit");
        await cluster.Grain<ITillGrain>("a").Subscribe(third.StreamId);
        await cluster.Grain<ITillGrain>("a").Subscribe(third.StreamId);
        IAsyncStream<int>[] streams = [Till(cluster), cluster.Stream<int>("a", TillGrain.SecondNamespace), third];
        await cluster.RestartAgents(() => Task.WhenAll(Enumerable.Range(0, 300).Select(item => streams[item % 3].OnNextAsync(item))));

        var items = await AssertSettled(cluster, count: 300);

        Assert.All([0, 1, 2], stream => Assert.Equal(Enumerable.Range(0, 100), items.Where(item => item % 3 == stream).Select(i => i / 3)));
        Assert.InRange((await cluster.Store.GetAsync(StateKey(cluster), Cancellation))!.Version, 3, 100);
    }

    [Fact]
    public async Task A_handler_that_unsubscribes_and_then_fails_gets_its_batch_again_and_nothing_later()
    {
        await using var cluster = await Start();
        var stream = cluster.Stream<int>("any", "explicit");
        var attempts = 0;
        cluster.OnItem = (reader, item) =>
            reader == "till" && item == TillGrain.Last && ++attempts == 1 ? throw new FormatException() : Task.CompletedTask;
        await cluster.Grain<ITillGrain>("a").Subscribe(stream.StreamId);

        await cluster.RestartAgents(() => Task.WhenAll(((int[])[1, 2, TillGrain.Last]).Select(item => stream.OnNextAsync(item))));
        await cluster.AwaitEntries(0);
        await stream.OnNextAsync(3);
        await cluster.AwaitEntries(0);

        var (stored, _) = await cluster.Grain<ITillGrain>("a").Items();
        Assert.Equal([1, 2, TillGrain.Last], stored);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_failing_item_is_the_only_dead_letter_and_takes_effect_once_when_it_is_redelivered(bool isOneMessage)
    {
        await using var cluster = await Start();
        cluster.OnItem = static (reader, item) => reader == "till" && item == 5 ? throw new FormatException() : Task.CompletedTask;
        var all = Enumerable.Range(0, 10).ToArray();
        await cluster.RestartAgents(
            () => isOneMessage ? Till(cluster).OnNextBatchAsync(all) : Task.WhenAll(all.Select(item => Till(cluster).OnNextAsync(item))));

        Assert.Equal([0, 1, 2, 3, 4, 6, 7, 8, 9], await AssertSettled(cluster, count: 9));
        var letter = Assert.Single(await cluster.ListLetters());
        Assert.Equal([5], letter.GetItems<int>());

        cluster.OnItem = static (_, _) => Task.CompletedTask;
        await cluster.Letters.RedeliverAsync(letter.Id, Cancellation);
        Assert.Equal([0, 1, 2, 3, 4, 6, 7, 8, 9, 5], await AssertSettled(cluster, count: 10));
    }

    [Theory]
    [InlineData(WriteFault.LostRequest)]
    [InlineData(WriteFault.LostResponse)]
    public async Task A_write_with_an_unknown_outcome_takes_effect_once(WriteFault fault)
    {
        await using var cluster = await Start();
        var writes = 0;
        cluster.Hosts[0].Calls().OnWrite = request =>
            Task.FromResult(FaultyCalls.HasKey(request, "/till/a/state") && FaultyCalls.HasKey(request, ".acks/") && ++writes == 1
                ? fault
                : WriteFault.None);

        await Till(cluster).OnNextBatchAsync([0, 1, 2]);

        Assert.Equal([0, 1, 2], await AssertSettled(cluster, count: 3));
    }

    [Fact]
    public async Task An_item_that_is_delivered_again_after_a_clear_has_no_effect()
    {
        // As if the queue's previous silo were still delivering.
        await using var cluster = await Start(silo: static silo => silo.AddIncomingGrainCallFilter(async call =>
        {
            await call.Invoke();
            await (call.MethodName == "Handle" ? call.Invoke() : Task.CompletedTask);
        }));
        var stream = cluster.Stream<object>("a", TillGrain.Namespace);
        await stream.OnNextBatchAsync([7, "", 8, "named", ""]);
        await cluster.AwaitEntries(0);

        Assert.Null(await cluster.Store.GetAsync(StateKey(cluster), Cancellation));
        Assert.Equal([7, 8], cluster.ReceivedBy("a"));

        await stream.OnNextBatchAsync([1, "", 2]);
        await cluster.AwaitEntries(0);
        Assert.Equal(2, Assert.Single((await cluster.Grain<ITillGrain>("a").Items()).Stored));
    }

    [Fact]
    public async Task An_item_whose_write_is_refused_is_the_only_dead_letter()
    {
        await using var cluster = await Start(silo: static silo => silo.AddGranaryIndex<Till>("name", till => till.Name, unique: true));
        await cluster.Stream<string>("other", TillGrain.Namespace).OnNextAsync("taken");
        await cluster.AwaitEntries(0);

        await cluster.Stream<object>("a", TillGrain.Namespace).OnNextBatchAsync([0, 1, 2, "taken", 3, 4, 0.5, 5]);

        Assert.Equal([0, 1, 2, 3, 4, 5], await AssertSettled(cluster, count: 6));
        Assert.Collection(
            await cluster.ListLetters(),
            static letter => Assert.Contains(nameof(UniqueIndexException), letter.Error, StringComparison.Ordinal),
            static letter => Assert.Contains("Implement IQueueHandler for that type", letter.Error, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_batch_ends_before_its_outbox_is_full()
    {
        await using var cluster = await Start();
        var calls = 0;
        cluster.OnItem = (reader, _) => Task.FromResult(reader == "till" ? Interlocked.Increment(ref calls) : 0);

        await Till(cluster).OnNextBatchAsync(Enumerable.Range(TillGrain.FannedOut, 50));
        await cluster.AwaitItem($"{TillGrain.FannedOut + 49}", TillGrain.FannedOut + 49);

        Assert.Equal(50, calls);
    }

    [Fact]
    public async Task An_attempt_that_outlasts_its_dead_letter_stores_nothing()
    {
        await using var cluster = await Start(silo: static silo => silo.AddOutgoingGrainCallFilter(
            static call => call.MethodName == "Handle" ? call.Invoke().WaitAsync(TimeSpan.FromMilliseconds(200)) : call.Invoke()));
        var blocked = cluster.Block("till");
        using var slow = cluster.Block("slow");
        await cluster.Reader("slow").Subscribe(Till(cluster).StreamId);
        await Till(cluster).OnNextAsync(1);
        await cluster.AwaitKeys($"{cluster.Prefix}dead/", 1);

        blocked.Dispose();

        Assert.Empty((await cluster.Grain<ITillGrain>("a").Items()).Stored);
    }

    [Theory]
    [InlineData(typeof(ReentrantHandler<int>), "its calls run concurrently")]
    [InlineData(typeof(StatelessHandler<int>), "it has 0 states")]
    public async Task A_class_whose_changes_one_txn_cannot_store_fails_the_start(Type grainClass, string reason)
    {
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);

        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => cluster.AddSilo(
            silo => silo.Services.Configure<GrainTypeOptions>(types => types.Classes.Add(grainClass))));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    private static IAsyncStream<int> Till(QueueCluster cluster) => cluster.Stream<int>("a", TillGrain.Namespace);

    private static string StateKey(QueueCluster cluster) =>
        cluster.KeyOf("a").Replace("account/user", "state/till", StringComparison.Ordinal);

    // The state, the field and the published items agree, and the queues have no key left.
    private static async Task<List<int>> AssertSettled(QueueCluster cluster, int count)
    {
        await cluster.Await($"{count} items are published", () => cluster.ReceivedBy("a").Count >= count);
        await cluster.AwaitEntries(0);
        var (stored, inField) = await cluster.Grain<ITillGrain>("a").Items();
        Assert.Equal(stored, inField);
        Assert.Equal(stored, cluster.ReceivedBy("a"));
        return [.. stored];
    }

    private async Task<QueueCluster> Start(Product product = Product.Granary, Action<ISiloBuilder>? silo = null)
    {
        var cluster = new QueueCluster(servers.Of(product).Address);
        cluster.Options += static queues => queues.RetryTime = TimeSpan.FromMilliseconds(300);
        await cluster.AddAccountSilo(silo);
        return cluster;
    }

    // These are generic, so that they fail only the start of a silo that has them with an argument.
    [Reentrant]
    internal sealed class ReentrantHandler<T> : Grain<T>, IQueueHandler<T>
    {
        public Task HandleAsync(T item, StreamId stream) => Task.CompletedTask;
    }

    internal sealed class StatelessHandler<T> : Grain, IQueueHandler<T>
    {
        public Task HandleAsync(T item, StreamId stream) => Task.CompletedTask;
    }
}
