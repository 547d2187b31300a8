namespace Granary.Application.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class ForcedClusterTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_forced_instance_does_not_wait_for_the_silos_of_the_lost_ones()
    {
        await using var cluster = await ShopCluster.Prepare(ClusterEngine.Raft, ShopDeployment.Replicas);
        var survivor = cluster.Founders[0];
        await cluster.StartAll();
        await survivor.Call("add", "a");

        // A linearizable read makes sure that the survivor has that write.
        await survivor.VersionOf("a");
        await Task.WhenAll(cluster.Founders.Select(static shop => shop.Server.Kill(Cancellation)));

        survivor.Server.Flags.Add("--force-new-cluster=true");
        await survivor.Server.StartAgain(Cancellation);

        Assert.Equal(1, await survivor.Count("a"));
        Assert.DoesNotContain("Failed to get ping responses", survivor.Server.Log, StringComparison.Ordinal);
    }
}
