using Granary.Orleans.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>Which items become dead letters, and how they are delivered again.</summary>
public sealed class DeadLetterTests(BothServers servers)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_item_that_keeps_failing_becomes_a_dead_letter_of_only_that_subscription()
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.RetryTime = TimeSpan.FromSeconds(2));
        cluster.OnItem = static (reader, item) => reader == "failing" && item == 1 ? throw new FormatException() : Task.CompletedTask;
        var stream = cluster.Stream<int>("sound");
        var subscription = await cluster.Reader("failing").Subscribe(stream.StreamId);

        await Task.WhenAll(stream.OnNextAsync(0), stream.OnNextAsync(1), stream.OnNextAsync(2));

        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1, 2], cluster.ReceivedBy("sound"));
        Assert.Equal([0, 2], cluster.ReceivedBy("failing"));
        var letter = Assert.Single(await cluster.ListLetters());
        Assert.StartsWith("System.FormatException", letter.Error, StringComparison.Ordinal);
        Assert.Equal((stream.StreamId, subscription, 1), (letter.StreamId, letter.SubscriptionId, Assert.Single(letter.GetItems<int>())));
        Assert.True(await cluster.Letters.DeleteAsync(letter.Id, Cancellation));
        Assert.False(await cluster.Letters.DeleteAsync(letter.Id, Cancellation));
    }

    [Fact]
    public async Task A_letter_is_redelivered_to_its_subscriber_alone_with_its_context_and_without_the_handled_items()
    {
        await using var cluster = await QueueCluster.Start(servers, RetryBriefly);
        cluster.OnItem = static (reader, item) => reader == "billing" && item == 1 ? throw new FormatException() : Task.CompletedTask;
        await cluster.Reader("billing").Subscribe(cluster.Stream<int>("shipping").StreamId);
        RequestContext.Set("tenant", "north");
        await cluster.Stream<int>("shipping").OnNextBatchAsync([0, 1, 2]);
        RequestContext.Clear();
        await cluster.AwaitEntries(0);
        var letter = Assert.Single(await cluster.ListLetters());
        List<object?> tenants = [];
        cluster.OnItem = (_, _) => Task.Run(() => tenants.Add(RequestContext.Get("tenant")));

        Assert.True(await cluster.Letters.RedeliverAsync(letter.Id, Cancellation));

        await cluster.AwaitEntries(0);
        Assert.All(["billing", "shipping"], reader => Assert.Equal([0, 1, 2], cluster.ReceivedBy(reader)));
        Assert.Equal(["north", "north"], tenants);
        Assert.Empty(await cluster.ListLetters());
        Assert.False(await cluster.Letters.RedeliverAsync(letter.Id, Cancellation));
    }

    [Fact]
    public async Task A_letter_of_an_earlier_release_whose_subscription_has_ended_is_not_lost_by_a_redelivery()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var serializer = cluster.Services.GetRequiredService<Serializer>();
        var message = new StoredMessage(1, serializer.SerializeToArray<object[]>([7]), Context: null);
        var stored = new StoredEntry(cluster.Stream<int>("a").StreamId, [message]) { Subscription = Guid.NewGuid() };
        var id = $"0000000000000009-0-{Guid.NewGuid():N}-120-00000000-{stored.Subscription:N}";
        await cluster.Store.PutAsync($"{cluster.Prefix}dead/{id}", serializer.SerializeToArray(stored), cancellationToken: Cancellation);
        Assert.Null(Assert.Single(await cluster.ListLetters()).Error);

        Assert.True(await cluster.Letters.RedeliverAsync(id, Cancellation));

        await cluster.AwaitEntries(0);
        var letter = Assert.Single(await cluster.ListLetters());
        Assert.Equal((stored.Subscription, 7), (letter.SubscriptionId, Assert.Single(letter.GetItems<int>())));
        Assert.Equal("The subscription no longer exists.", letter.Error);
        Assert.Empty(cluster.ReceivedBy("a"));
    }

    [Fact]
    public async Task Only_the_first_item_for_a_removed_class_waits_for_the_retry_time()
    {
        const int Items = 100;
        await using var cluster = await QueueCluster.Start(servers, RetryBriefly);
        await cluster.Reader("removed").Subscribe(cluster.Stream<int>("a").StreamId);
        await cluster.Stop(cluster.Hosts[0]);
        await cluster.AddSilo(
            static silo => silo.Services.PostConfigure<GrainTypeOptions>(static types => types.Classes.Remove(typeof(QueueReaderGrain))));

        await Task.WhenAll(Enumerable.Range(0, Items).Select(item => cluster.Stream<int>("a").OnNextAsync(item)));

        await cluster.AwaitEntries(0);
        Assert.Equal(Enumerable.Range(0, Items), (await cluster.ListLetters()).SelectMany(static letter => letter.GetItems<int>()));
        Assert.Equal(Enumerable.Range(0, Items), cluster.ReceivedBy("a"));
    }

    [Fact]
    public async Task A_subscription_that_is_not_resumed_holds_no_item_if_the_grain_has_another()
    {
        await using var cluster = await QueueCluster.Start(servers);
        var stream = cluster.Stream<int>("a", "explicit");
        var grain = cluster.Grain<IForgetfulGrain>("reader");
        await grain.Subscribe(stream.StreamId);
        await grain.Deactivate();
        await grain.Subscribe(stream.StreamId);

        await stream.OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], cluster.ReceivedBy("reader"));
        Assert.Empty(await cluster.ListLetters());
    }

    [Fact]
    public async Task A_letter_for_a_subscription_that_is_not_resumed_returns_even_if_the_grain_has_subscribed_again()
    {
        await using var cluster = await QueueCluster.Start(servers, RetryBriefly);
        var stream = cluster.Stream<int>("a", "explicit");
        var grain = cluster.Grain<IForgetfulGrain>("reader");
        await grain.Subscribe(stream.StreamId);
        await grain.Deactivate();
        await stream.OnNextAsync(0);
        await cluster.AwaitEntries(0);
        await grain.Subscribe(stream.StreamId);

        await cluster.Letters.RedeliverAsync(Assert.Single(await cluster.ListLetters()).Id, Cancellation);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], Assert.Single(await cluster.ListLetters()).GetItems<int>());
    }

    [Fact]
    public async Task An_item_whose_request_context_cannot_be_read_becomes_a_letter()
    {
        await using var cluster = await QueueCluster.Start(servers, RetryBriefly);
        var serializer = cluster.Services.GetRequiredService<Serializer>();
        var message = new StoredMessage(1, serializer.SerializeToArray<object[]>([7]), Context: [0x21]);
        var entry = serializer.SerializeToArray(new StoredEntry(cluster.Stream<int>("a").StreamId, [message]));
        await cluster.Store.PutAsync($"{cluster.Prefix}0/{Guid.NewGuid():N}-{entry.Length}", entry, cancellationToken: Cancellation);

        await cluster.Stream<int>("a").OnNextAsync(8);

        await cluster.AwaitEntries(0);
        Assert.Equal([7], Assert.Single(await cluster.ListLetters()).GetItems<int>());
        Assert.Equal([8], cluster.ReceivedBy("a"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task An_outage_of_the_store_makes_no_dead_letter_even_if_the_handler_hides_its_cause()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var cluster = new QueueCluster(server.Address);
        cluster.Options += RetryBriefly;
        await cluster.AddSilo();
        var attemptsAfterOutage = 0;
        Task? outage = null;
        var stopped = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.OnItem = async (_, _) =>
        {
            await stopped.Task;

            // The first attempt after the outage fails too, so a clock that had run would make the letter then.
            await (outage ?? Task.CompletedTask);
            if (outage is null || ++attemptsAfterOutage == 1)
            {
                throw new TimeoutException();
            }
        };
        await cluster.Stream<int>("a").OnNextAsync(0);
        await cluster.Await("the grain is active", () => cluster.Attempts > 0);

        await server.Kill(Cancellation);
        stopped.SetResult();
        await cluster.Await("it has failed three times", () => cluster.Attempts > 3);
        outage = server.StartAgain(Cancellation);
        await outage;

        await cluster.AwaitItem("a", 0);
        Assert.Empty(await cluster.ListLetters());
    }

    private static void RetryBriefly(GranaryQueueOptions queues) => queues.RetryTime = TimeSpan.FromMilliseconds(100);
}
