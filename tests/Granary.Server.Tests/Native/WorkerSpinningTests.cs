using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>The native compiler must embed the setting.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class WorkerSpinningTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Idle_workers_do_not_spin()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--log-level=debug");

        Assert.Contains("do not spin", server.Log, StringComparison.Ordinal);
    }
}
