using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>A change of <see cref="GranaryQueueOptions.QueueCount"/> takes effect when it is safe, and strands no item.</summary>
public sealed class QueueCountTests(BothServers servers)
{
    private const int Streams = 32;

    [Theory]
    [InlineData(2)]
    [InlineData(16)]
    public async Task A_silo_that_starts_alone_with_empty_queues_changes_the_number_and_a_running_client_strands_nothing(int count)
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.QueueCount = 8);
        var silo = cluster.Hosts[0];
        var client = await cluster.AddClient();
        await cluster.Stop(silo);

        cluster.Options = queues => queues.QueueCount = count;
        await cluster.AddSilo();

        Assert.Equal($"{count}", await StoredCount(cluster));
        await Task.WhenAll(Enumerable.Range(0, Streams).Select(key => cluster.Stream<int>($"{key}", host: client).OnNextAsync(0)));
        await AwaitAll(cluster);
        await cluster.Stop(client);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Undelivered_items_arrive_after_a_start_with_a_smaller_number(bool isKeyDeleted)
    {
        await using var cluster = await QueueCluster.Start(servers, static queues => queues.QueueCount = 8);
        cluster.OnItem = static (_, _) => throw new FormatException();
        await Task.WhenAll(Enumerable.Range(0, Streams).Select(key => cluster.Stream<int>($"{key}").OnNextAsync(0)));
        await cluster.Stop(cluster.Hosts[0]);
        if (isKeyDeleted)
        {
            await cluster.Store.DeleteAsync($"{cluster.Prefix}count", cancellationToken: TestContext.Current.CancellationToken);
        }

        cluster.OnItem = static (_, _) => Task.CompletedTask;
        cluster.Options = static queues => queues.QueueCount = 2;
        await cluster.AddSilo();

        await AwaitAll(cluster);
        Assert.Equal(isKeyDeleted ? "2" : "8", await StoredCount(cluster));
    }

    [Fact]
    public async Task A_silo_or_client_that_joins_a_running_cluster_keeps_the_stored_number_and_warns()
    {
        await using var cluster = await QueueCluster.Start(servers);
        cluster.Options = static queues => queues.QueueCount = 2;

        await cluster.AddSilo();
        await cluster.AddClient();

        Assert.Equal("1", await StoredCount(cluster));
        Assert.Equal(2, cluster.Log.CountOf("is 2, but its streams stay in 1 queues"));
    }

    private static async Task<string> StoredCount(QueueCluster cluster) =>
        $"{(await cluster.Store.GetAsync($"{cluster.Prefix}count"))!.Value}";

    private static Task AwaitAll(QueueCluster cluster) =>
        Task.WhenAll(Enumerable.Range(0, Streams).Select(key => cluster.AwaitItem($"{key}", 0)));
}
