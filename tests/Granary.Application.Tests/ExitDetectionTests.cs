namespace Granary.Application.Tests;

/// <summary>Orleans' own timeouts take an hour here, so only Granary's evidence can declare a silo dead.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ExitDetectionTests
{
    private const string Declared = "Declaring the silo";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(ShopDeployment.Replicas)]
    [InlineData(ShopDeployment.SeparateGranary)]
    public async Task The_grains_of_a_killed_instance_continue_without_probes(ShopDeployment deployment)
    {
        await using var cluster = await Start(deployment, probeSeconds: 3600);
        var survivor = cluster.Founders[0];
        var carts = await AddToCarts(survivor);

        await cluster.Founders[1].Server.Kill(Cancellation);

        await Eventually.Holds("it is declared dead", () => Task.FromResult(HasDeclared(cluster)), Generous, Cancellation);
        await AssertKept(survivor, carts);
    }

    [Theory]
    [InlineData(ShopDeployment.Replicas)]
    [InlineData(ShopDeployment.SeparateGranary)]
    public async Task After_all_are_killed_two_start_without_the_third(ShopDeployment deployment)
    {
        await using var cluster = await Start(deployment, probeSeconds: 3600);
        var carts = await AddToCarts(cluster.Founders[0]);
        await Task.WhenAll(cluster.Founders.Select(static shop => shop.Server.Kill(Cancellation)));

        await Task.WhenAll(cluster.Founders[..2].Select(static shop => shop.Server.StartAgain(Cancellation)));

        await AssertKept(cluster.Founders[0], carts);
    }

    [Fact]
    public async Task After_all_are_lost_two_start_without_a_third_that_is_silent()
    {
        await using var cluster = await Start(ShopDeployment.Replicas, probeSeconds: 2);
        var carts = await AddToCarts(cluster.Founders[0]);
        cluster.Founders.ForEach(static shop => Signals.Send(shop.Server.ProcessId, Signals.StandStill));
        await Task.WhenAll(cluster.Founders[..2].Select(static shop => shop.Server.Kill(Cancellation)));

        await Task.WhenAll(cluster.Founders[..2].Select(static shop => shop.Server.StartAgain(Cancellation)));

        await AssertKept(cluster.Founders[0], carts);
    }

    [Fact]
    public async Task A_frozen_instance_survives_the_examination_that_follows_a_kill()
    {
        await using var cluster = await Start(ShopDeployment.SeparateGranary, probeSeconds: 3600);
        var frozen = cluster.Founders[1];
        var carts = await AddToCarts(frozen);
        Signals.Send(frozen.Server.ProcessId, Signals.StandStill);

        await cluster.Founders[2].Server.Kill(Cancellation);
        await Eventually.Holds("one is declared dead", () => Task.FromResult(HasDeclared(cluster)), Generous, Cancellation);
        Signals.Send(frozen.Server.ProcessId, Signals.Continue);

        await AssertKept(frozen, carts);
        Assert.Single(cluster.Founders[0].Server.Log.Split('\n'), static line => line.Contains(Declared, StringComparison.Ordinal));
    }

    private static bool HasDeclared(ShopCluster cluster) =>
        cluster.Founders.Exists(static shop => shop.Server.Log.Contains(Declared, StringComparison.Ordinal));

    private static async Task<ShopCluster> Start(ShopDeployment deployment, int probeSeconds)
    {
        var cluster = await ShopCluster.Prepare(ClusterEngine.Raft, deployment);
        cluster.Founders.ForEach(shop => shop.Server.Variables["SHOP_PROBE_SECONDS"] = $"{probeSeconds}");
        await cluster.StartAll();
        return cluster;
    }

    private static async Task<string[]> AddToCarts(ShopInstance shop)
    {
        string[] carts = [.. Enumerable.Range(0, 12).Select(static i => $"cart{i}")];
        await Task.WhenAll(carts.Select(cart => shop.Call("add", cart)));
        return carts;
    }

    // Calls fail until the silo has learned of the death.
    private static async Task AssertKept(ShopInstance shop, string[] carts)
    {
        foreach (var cart in carts)
        {
            var count = 0L;
            await Eventually.Holds("the cart responds", Responds, Generous, Cancellation);
            Assert.Equal(1, count);

            async Task<bool> Responds() => await Record.ExceptionAsync(async () => count = await shop.Count(cart)) is null;
        }
    }
}
