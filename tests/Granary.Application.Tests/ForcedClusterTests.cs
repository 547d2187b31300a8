namespace Granary.Application.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class ForcedClusterTests
{
    private const string Secret = "3f9a1c7be25d48f0a6c3917d5be8042fd1a7";
    private const string OtherSecret = "7a1df2408eb5d7193c6a0f84d52eb7c1a9f3";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Secret, OtherSecret)]
    [InlineData(Secret, "")]
    [InlineData("", Secret)]
    public async Task The_force_is_refused_beside_running_members_that_have_another_secret(string ofOthers, string own)
    {
        await using var cluster = await ShopCluster.Prepare(ClusterEngine.Raft);
        cluster.Founders.ForEach(shop => shop.Server.Variables["Granary__Secret"] = ofOthers);
        await cluster.StartAll();
        var forced = cluster.Founders[0].Server;
        await forced.Kill(Cancellation);

        forced.Variables["Granary__Secret"] = own;
        forced.Flags.Add("--force-new-cluster=true");
        var (_, said) = await forced.StartExpectingRefusal(Cancellation);

        Assert.Matches("which is running and may have later writes.*compare its secret", said);
    }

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
