using System.Collections.Concurrent;
using System.Diagnostics;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>What producers and subscribers of a queue stream see while the cluster is healthy.</summary>
public sealed class QueueStreamTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Every_kind_of_subscriber_gets_the_items_in_order_and_the_queue_drains(Product product)
    {
        await using var cluster = new QueueCluster(servers.Of(product).Address) { Options = static _ => { } };
        await cluster.AddSilo();
        var stream = cluster.Stream<int>("implicit", host: await cluster.AddClient());
        await cluster.Reader("explicit").Subscribe(stream.StreamId);
        await stream.SubscribeAsync((int item, StreamSequenceToken? _) => cluster.Receive("client", item));

        await cluster.Stream<int>("unread", "other").OnNextAsync(0);
        await Task.WhenAll(Enumerable.Range(0, 200).Select(item => stream.OnNextAsync(item)));
        await stream.OnNextBatchAsync(Enumerable.Range(200, 50));

        await cluster.AwaitEntries(0);
        Assert.All(["implicit", "explicit", "client"], reader => Assert.Equal(Enumerable.Range(0, 250), cluster.ReceivedBy(reader)));
    }

    [Fact]
    public async Task A_subscriber_gets_the_request_context_of_the_producer()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var seen = new TaskCompletionSource<object?>(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.OnItem = (_, _) => Task.FromResult(seen.TrySetResult(RequestContext.Get("tenant")));

        RequestContext.Set("tenant", "blue");
        await cluster.Stream<int>("a").OnNextAsync(1);

        Assert.Equal("blue", await seen.Task.WaitAsync(Generous, Cancellation));
    }

    [Fact]
    public async Task A_failing_subscriber_that_leaves_releases_its_backlog()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var attempted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.OnItem = (_, _) => throw new FormatException($"{attempted.TrySetResult()}");
        var stream = cluster.Stream<int>("a", "explicit");
        await cluster.Reader("failing").Subscribe(stream.StreamId);
        await stream.OnNextAsync(0);
        await attempted.Task.WaitAsync(Generous, Cancellation);

        await cluster.Reader("failing").Unsubscribe(stream.StreamId);

        await cluster.AwaitEntries(0);
    }

    [Fact]
    public async Task Bad_input_is_named_and_stops_no_delivery()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var large = await Assert.ThrowsAsync<ArgumentException>(() => cluster.Stream<byte[]>("b", "other").OnNextAsync(new byte[1 << 20]));
        Assert.Contains("one call may publish 1048576", large.Message, StringComparison.Ordinal);
        await cluster.Store.PutAsync($"{cluster.Prefix}0/foreign", "text", cancellationToken: Cancellation);

        await cluster.Stream<int>("a").OnNextAsync(1);

        await cluster.AwaitItem("a", 1);
        Assert.Equal(1, cluster.Log.CountOf("0/foreign"));
    }

    [Fact]
    public async Task A_trace_leads_from_the_producer_through_each_handler()
    {
        await using var cluster = await QueueCluster.Start(servers);
        using var root = new Activity("checkout").Start();
        ConcurrentQueue<Activity> spans = [];
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Granary.Client",
            Sample = (ref options) => options.TraceId == root.TraceId ? ActivitySamplingResult.AllDataAndRecorded : default,
            ActivityStarted = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        cluster.OnItem = (reader, item) => reader == "order" ? cluster.Stream<int>("invoice").OnNextAsync(item) : Task.CompletedTask;

        await cluster.Stream<int>("order").OnNextAsync(1);

        await cluster.AwaitItem("invoice", 1);
        var chain = spans.Where(static span => span.GetTagItem("messaging.system") is "granary").ToList();
        string[] hop = [$"send {QueueCluster.Implicit}", $"process {QueueCluster.Implicit}"];
        Assert.Equal([.. hop, .. hop], chain.Select(static span => span.DisplayName));
        Assert.Equal([root.SpanId, .. chain[..^1].Select(static span => span.SpanId)], chain.Select(static span => span.ParentSpanId));
        Assert.Equal((ActivityKind.Producer, ActivityKind.Consumer), (chain[0].Kind, chain[1].Kind));
        Assert.Equal(chain[0].SpanId, Assert.Single(chain[1].Links).Context.SpanId);
    }

    [Fact]
    public async Task The_age_of_the_oldest_item_grows_until_it_is_handled()
    {
        const string Age = "granary.queue.oldest_item_age";
        await using var cluster = await QueueCluster.Start(servers);
        using var blocked = cluster.Block("a");
        await cluster.Stream<int>("a").OnNextAsync(0);

        await cluster.Await("the item is two seconds old", () => cluster.Gauge(Age) > 2);
        await cluster.Stream<int>("a").OnNextAsync(1);
        Assert.InRange(cluster.Gauge(Age), 2, 2 * Generous.TotalSeconds);
        blocked.Dispose();

        await cluster.AwaitEntries(0);
        Assert.Equal(0, cluster.Gauge(Age));
    }
}
