using Granary.Orleans.Tests.OneTxn;

namespace Granary.Orleans.Tests.Queues;

/// <summary>A silo keeps running while its store is restored to a point at which items were waiting.</summary>
public sealed class RestoredStoreTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task The_restored_states_get_those_items_and_the_later_ones_once_and_in_order(bool isBumped)
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var cluster = new QueueCluster(server.Address);
        await cluster.AddSilo();
        var snapshot = Path.Combine(server.Home, "snapshot.db");
        await cluster.RestartAgents(() => Publish(1, 2, 3), () => Tool.Etcdctl(server, Cancellation, "snapshot", "save", snapshot));
        await Publish(-1, -2);
        await cluster.AwaitEntries(0);

        await server.Stop(Cancellation);
        Directory.Delete(server.DataDirectory, recursive: true);
        string[] bump = isBumped ? ["--bump-revision", "1000000", "--mark-compacted"] : [];
        var restore = await Tool.Granary(Cancellation, ["snapshot", "restore", snapshot, "--data-dir", server.DataDirectory, .. bump]);
        Assert.True(restore.ExitCode == 0, restore.All);
        await server.StartAgain(Cancellation);
        await cluster.Await("the silo has noticed", () => cluster.Log.CountOf("This silo deactivates its grains") == 1);
        await Publish(4, 5, 6, 7);

        await cluster.AwaitEntries(0);
        Assert.Equal(Enumerable.Range(1, 7), (await cluster.Grain<ITillGrain>("till").Items()).Stored);
        Assert.Equal(Enumerable.Range(1, 7), await cluster.Grain<ISavingReaderGrain>("saving").Saved());

        async Task Publish(params int[] items)
        {
            foreach (var item in items)
            {
                await cluster.Stream<int>("till", TillGrain.Namespace).OnNextAsync(item);
                await cluster.Stream<int>("saving", SavingReaderGrain.Namespace).OnNextAsync(item);
            }
        }
    }
}
