using Orleans.Providers.Streams.Common;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>A subscriber gets no item again that its saved token, its activation or a checkpoint covers, and misses no other.</summary>
public sealed class SavedTokenTests(BothServers servers)
{
    private const string Saving = SavingReaderGrain.Namespace;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Items_that_stay_in_the_queue_change_the_state_once(bool isDeactivated)
    {
        await using var cluster = await QueueCluster.Start(servers);
        var stream = cluster.Stream<int>("a", Saving);
        cluster.OnItem = static (reader, _) => reader == "failing" ? throw new FormatException() : Task.CompletedTask;
        await cluster.Reader("failing").Subscribe(stream.StreamId);
        await stream.OnNextAsync(0);
        await stream.OnNextBatchAsync([1, 2]);
        await cluster.AwaitItem("a", 2);

        // As after a kill, which leaves no checkpoint.
        await cluster.RestartAgents(() => cluster.Store.DeleteAsync(KeyRange.Prefix($"{cluster.Prefix}0.checkpoints/")), Deactivate);
        await stream.OnNextAsync(3);

        await cluster.AwaitItem("a", 3);
        Assert.Equal([0, 1, 2, 3], cluster.ReceivedBy("a"));

        Task Deactivate() => isDeactivated ? cluster.Grain<ISavingReaderGrain>("a").Deactivate() : Task.CompletedTask;
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("the agent")]
    [InlineData("the silo")]
    public async Task A_failure_in_the_middle_of_a_message_repeats_only_the_rest(string restarted)
    {
        await using var cluster = await QueueCluster.Start(servers);
        var failures = 0;
        cluster.OnItem = (_, item) => item == 2 ? throw new FormatException($"{++failures}") : Task.CompletedTask;
        await cluster.Stream<int>("a", Saving).OnNextBatchAsync([0, 1, 2, 3]);
        await cluster.Await("it has failed twice", () => failures >= 2);

        if (restarted == "the agent")
        {
            await cluster.RestartAgents();
        }
        else if (restarted == "the silo")
        {
            await cluster.Stop(cluster.Hosts[0]);
            await cluster.AddSilo();
        }

        cluster.OnItem = static (_, _) => Task.CompletedTask;
        await cluster.AwaitEntries(0);
        Assert.Equal([0, 1, 2, 3], await cluster.Grain<ISavingReaderGrain>("a").Saved());
    }

    [Theory]
    [InlineData(1_000_000)]
    [InlineData(638_000_000_000_000_000)]
    public async Task A_token_of_another_store_or_provider_skips_nothing(long sequenceNumber)
    {
        await using var cluster = await QueueCluster.Start(servers);
        await cluster.Grain<ISavingReaderGrain>("a").SaveToken(new EventSequenceTokenV2(sequenceNumber));

        await cluster.Stream<int>("a", Saving).OnNextAsync(0);

        await cluster.AwaitEntries(0);
        Assert.Equal([0], await cluster.Grain<ISavingReaderGrain>("a").Saved());
    }

    [Fact]
    public async Task A_restart_repeats_nothing_to_the_subscriber_beside_a_failing_one()
    {
        await using var cluster = await QueueCluster.Start(servers);
        cluster.OnItem = static (reader, _) => reader == "failing" ? throw new FormatException() : Task.CompletedTask;
        await cluster.Reader("failing").Subscribe(cluster.Stream<int>("a").StreamId);
        await Task.WhenAll(Enumerable.Range(0, 100).Select(item => cluster.Stream<int>("a").OnNextAsync(item)));
        await cluster.AwaitItem("a", 99);

        await cluster.Stop(cluster.Hosts[0]);
        cluster.OnItem = static (_, _) => Task.CompletedTask;
        await cluster.AddSilo();

        await cluster.AwaitEntries(0);
        Assert.All(["a", "failing"], reader => Assert.Equal(Enumerable.Range(0, 100), cluster.ReceivedBy(reader)));
        await cluster.AwaitCheckpoints(0);
    }

    [Fact]
    public async Task A_checkpoint_is_written_while_the_silo_runs()
    {
        await using var cluster = await QueueCluster.Start(servers);
        using var blocked = cluster.Block("slow");
        await cluster.Reader("slow").Subscribe(cluster.Stream<int>("a").StreamId);

        await cluster.Stream<int>("a").OnNextAsync(0);

        await cluster.AwaitCheckpoints(1);
    }
}
