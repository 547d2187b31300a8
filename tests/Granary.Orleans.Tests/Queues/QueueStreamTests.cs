using System.Diagnostics.Metrics;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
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
        await using var cluster = await Start();
        var seen = new TaskCompletionSource<object?>(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.OnItem = (_, _) => Task.FromResult(seen.TrySetResult(RequestContext.Get("tenant")));

        RequestContext.Set("tenant", "blue");
        await cluster.Stream<int>("a").OnNextAsync(1);

        Assert.Equal("blue", await seen.Task.WaitAsync(Generous, Cancellation));
    }

    [Fact]
    public async Task An_item_reaches_a_grain_that_is_still_in_the_call_in_which_it_subscribed()
    {
        await using var cluster = await Start();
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
    public async Task An_item_that_keeps_failing_becomes_a_dead_letter_of_only_that_subscription()
    {
        await using var cluster = await Start(static queues => queues.RetryTime = TimeSpan.FromSeconds(2));
        cluster.OnItem = static (reader, item) => reader == "failing" && item == 1 ? throw new FormatException() : Task.CompletedTask;
        var stream = cluster.Stream<int>("sound");
        var subscription = await cluster.Reader("failing").Subscribe(stream.StreamId);

        await Task.WhenAll(stream.OnNextAsync(0), stream.OnNextAsync(1), stream.OnNextAsync(2));

        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1, 2], cluster.ReceivedBy("sound"));
        Assert.Equal([0, 2], cluster.ReceivedBy("failing"));
        var letters = cluster.Services.GetRequiredService<DeadLetters>();
        var letter = Assert.Single(await letters.ListAsync(Cancellation).ToListAsync(Cancellation));
        Assert.Equal((stream.StreamId, subscription, 1), (letter.StreamId, letter.SubscriptionId, Assert.Single(letter.GetItems<int>())));
        Assert.True(await letters.DeleteAsync(letter.Id, Cancellation));
        Assert.False(await letters.DeleteAsync(letter.Id, Cancellation));
    }

    [Fact]
    public async Task A_blocked_subscriber_delays_no_other_stream_until_the_queue_is_full()
    {
        const int Limit = 20_000;
        await using var cluster = await Start(static queues => queues.MaxBacklogBytes = Limit);
        var unblocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.OnItem = (reader, _) => reader == "blocked" ? unblocked.Task : Task.CompletedTask;
        var stream = cluster.Stream<int>("blocked");
        await stream.OnNextAsync(0);
        await cluster.Stream<int>("other").OnNextAsync(0);
        await cluster.AwaitEntries(1);

        var next = 1;
        var full = await Assert.ThrowsAsync<GranaryException>(async () =>
        {
            for (; next < 100; next++)
            {
                await stream.OnNextAsync(next);
            }
        });

        Assert.Equal((StatusCode.ResourceExhausted, false), (full.StatusCode, full.MayHaveHappened));
        Assert.Contains(nameof(GranaryQueueOptions.MaxBacklogBytes), full.Message, StringComparison.Ordinal);
        await Eventually.Holds("the gauge is at the limit", () => Task.FromResult(Backlog(cluster) >= Limit), Generous, Cancellation);
        unblocked.SetResult();
        await Eventually.Holds(
            "it accepts items", async () => await Record.ExceptionAsync(() => stream.OnNextAsync(next)) is null, Generous, Cancellation);
        await cluster.AwaitEntries(0);
        Assert.Equal(Enumerable.Range(0, next + 1), cluster.ReceivedBy("blocked"));
        Assert.Equal(0, Backlog(cluster));
    }

    [Fact]
    public async Task A_failing_subscriber_that_leaves_releases_its_backlog()
    {
        await using var cluster = await Start();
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
        await using var cluster = await Start();
        var large = await Assert.ThrowsAsync<ArgumentException>(() => cluster.Stream<byte[]>("b", "other").OnNextAsync(new byte[1 << 20]));
        Assert.Contains("one call may publish 1048576", large.Message, StringComparison.Ordinal);
        await cluster.Store.PutAsync($"{cluster.Prefix}0/foreign", "text", cancellationToken: Cancellation);

        await cluster.Stream<int>("a").OnNextAsync(1);

        await cluster.AwaitItem("a", 1);
        Assert.Equal(1, cluster.Log.CountOf("0/foreign"));
        cluster.Options = static queues => queues.QueueCount = 2;
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(cluster.AddClient);
        Assert.Contains("stored in 1 queues", refused.Message, StringComparison.Ordinal);
    }

    private static long Backlog(QueueCluster cluster)
    {
        var meters = cluster.Services.GetRequiredService<IMeterFactory>();
        var sum = 0L;
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == "granary.queue.backlog")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, bytes, _, _) => sum += bytes);
        listener.Start();
        listener.RecordObservableInstruments();
        return sum;
    }

    private async Task<QueueCluster> Start(Action<GranaryQueueOptions>? configure = null)
    {
        var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        cluster.Options += configure;
        await cluster.AddSilo();
        return cluster;
    }
}
