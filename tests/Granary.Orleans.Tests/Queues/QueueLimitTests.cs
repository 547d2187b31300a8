using System.Collections.Concurrent;
using Granary.Orleans.Queues;
using Grpc.Core;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>A full queue or store refuses the producers that have filled it, and still drains.</summary>
public sealed class QueueLimitTests(BothServers servers)
{
    private const int Limit = 20_000;
    private const string Backlog = "granary.queue.backlog";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_full_queue_refuses_only_the_stream_that_has_the_backlog()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.MaxBacklogBytes = Limit);
        using var blocked = cluster.Block("blocked");

        var (accepted, full) = await PublishUntilRefused(item => cluster.Stream<int>("blocked").OnNextAsync(item));

        Assert.Equal((StatusCode.ResourceExhausted, false), (full.StatusCode, full.MayHaveHappened));
        Assert.Matches("/blocked .* GranaryQueueOptions.MaxBacklogBytes", full.Message);
        await cluster.Await("the gauge is at the limit", () => cluster.Gauge(Backlog) >= Limit);
        for (var other = 0; other < 5; other++)
        {
            await cluster.Stream<int>($"{other}").OnNextAsync(0);
            await cluster.AwaitItem($"{other}", 0);
        }

        blocked.Dispose();
        await cluster.AwaitEntries(0);
        Assert.Equal(Enumerable.Range(0, accepted), cluster.ReceivedBy("blocked"));
        Assert.Equal(0, cluster.Gauge(Backlog));
    }

    [Fact]
    public async Task A_failing_class_with_a_stream_for_each_item_leaves_room_for_other_namespaces()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.MaxBacklogBytes = Limit);
        cluster.OnItem = static (reader, _) => reader == "other" ? Task.CompletedTask : throw new FormatException();

        await PublishUntilRefused(item => cluster.Stream<int>($"{item}").OnNextAsync(item));

        await cluster.Stream<int>("other", SavingReaderGrain.Namespace).OnNextAsync(0);
        await cluster.AwaitItem("other", 0);
    }

    [Theory]
    [InlineData("a stream for each stage")]
    [InlineData("a stream for each item")]
    [InlineData("one stream")]
    public async Task Handlers_that_publish_drain_a_full_queue(string shape)
    {
        const int Stages = 3;
        const int PerStage = 1000;
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.MaxBacklogBytes = Limit);
        var filled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var finished = new ConcurrentDictionary<int, bool>();
        cluster.OnItem = async (_, item) =>
        {
            await filled.Task;
            await (item >= Stages * PerStage ? Task.FromResult(finished[item] = true) : Publish(item + PerStage));
        };

        var (accepted, _) = await PublishUntilRefused(Publish);
        filled.SetResult();

        await cluster.Await("all items reach the last stage", () => finished.Count == accepted);

        Task Publish(int item)
        {
            var key = shape == "one stream" ? 0 : shape == "a stream for each item" ? item : item / PerStage;
            return cluster.Stream<int>($"{key}").OnNextAsync(item);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_handler_waits_only_once_for_a_stream_that_stays_full()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.MaxBacklogBytes = Limit);
        using var blocked = cluster.Block("full");
        var forward = cluster.OnItem;
        cluster.OnItem = (reader, item) => reader == "forwarder" ? Overfill() : forward(reader, item);

        await cluster.Stream<int>("forwarder").OnNextAsync(0);

        await cluster.AwaitItem("forwarder", 0);

        // With a wait for each, the grain would be busy for minutes, and its other deliveries would time out.
        async Task Overfill()
        {
            await PublishUntilRefused(item => cluster.Stream<int>("full").OnNextAsync(item));
            for (var i = 0; i < 50; i++)
            {
                await Assert.ThrowsAsync<GranaryException>(() => cluster.Stream<int>("full").OnNextAsync(i));
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_cycle_that_multiplies_its_items_waits_at_a_bound_and_makes_no_dead_letter()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues =>
        {
            queues.MaxBacklogBytes = Limit;
            queues.RetryTime = TimeSpan.FromMilliseconds(100);
        });
        var refusals = 0;
        cluster.OnItem = async (_, item) =>
        {
            try
            {
                await cluster.Stream<int>("cycle").OnNextAsync(item);
                await cluster.Stream<int>("cycle").OnNextAsync(item);
            }
            catch (GranaryException)
            {
                Interlocked.Increment(ref refusals);
                throw;
            }
        };

        await cluster.Stream<int>("cycle").OnNextAsync(0);

        await cluster.Await("the handler is refused again and again", () => refusals >= 3);
        Assert.InRange(cluster.Gauge(Backlog), Limit, 2 * Limit);
        Assert.Empty(await cluster.ListLetters());
        cluster.OnItem = static (_, _) => Task.CompletedTask;
        await cluster.AwaitEntries(0);
    }

    [Fact]
    public async Task Items_and_dead_letters_leave_most_of_the_quota_to_grain_state()
    {
        const int Quota = 24 << 20;
        await using var server = await Server.Start(
            Product.Granary, Cancellation, $"--quota-backend-bytes={Quota}", "--auto-compaction-mode=adaptive");
        await using var cluster = new QueueCluster(server.Address);
        cluster.Options = static queues => queues.RetryTime = TimeSpan.FromMilliseconds(100);
        cluster.OnItem = static (_, _) => throw new FormatException();
        await cluster.AddSilo();
        var padding = new byte[100_000];
        Random.Shared.NextBytes(padding);

        var (accepted, full) = await PublishUntilRefused(item => cluster.Stream<object>($"{item}").OnNextBatchAsync([item, padding]));
        await cluster.AwaitEntries(0);
        var (more, _) = await PublishUntilRefused(item => cluster.Stream<object>($"more-{item}").OnNextBatchAsync([item, padding]));

        Assert.Contains("redeliver or delete dead letters", full.Message, StringComparison.Ordinal);
        Assert.InRange((accepted + more) * padding.Length, Quota / 6, Quota / 3);
        Assert.Equal(accepted, (await cluster.ListLetters()).Count(static letter => !letter.StreamId.ToString().Contains("more-")));
    }

    [Theory]
    [InlineData("0/0194f3a0c0007000800000000000000a-120", 120)]
    [InlineData("dead/0000000000000009-0-0194f3a0c0007000800000000000000a-120-00000000-0194f3a0c0007000800000000000000b", 120)]
    [InlineData("dead/0000000000000009-0-0194f3a0c0007000800000000000000a-120-00000001-0194f3a0c0007000800000000000000b", 0)]
    [InlineData("0/a-b-", 0)]
    [InlineData("count", 0)]
    public void The_keys_of_earlier_releases_count_for_their_size(string key, int valueBytes) =>
        Assert.Equal(new Charge(0, 0, valueBytes), Charge.Of($"orleans/my-shop/queues/granary-queues/{key}"));

    [Fact]
    public void The_key_of_an_entry_has_its_charge()
    {
        var charge = Charge.Of(StreamId.Create("orders", "17"), valueBytes: 120);
        Assert.Equal(charge, Charge.Of(new QueueKeys("my-shop", "granary-queues").NewEntry(queue: 3, charge)));
    }

    private static async Task<(int Accepted, GranaryException Refusal)> PublishUntilRefused(Func<int, Task> publish)
    {
        var accepted = 0;
        var refusal = await Assert.ThrowsAsync<GranaryException>(async () =>
        {
            for (; accepted < 500; accepted++)
            {
                await publish(accepted);
            }
        });
        return (accepted, refusal);
    }
}
