using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>The native server embeds its generation 0 budget, and the environment overrides it.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ManagedHeapTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_environment_sets_the_budget() =>
        Assert.Contains($"budget is at most {32 << 20} bytes", await LogOfStart("2000000"), StringComparison.Ordinal);

    [Fact]
    public async Task The_native_server_has_a_budget_that_grows_to_64_MiB()
    {
        // On the runtime, the default depends on the CPU's caches.
        var bytes = GranaryProgram.IsNative ? $"{64 << 20}" : @"\d+";
        Assert.Matches($"budget is at most {bytes} bytes", await LogOfStart(maxBudget: null));
    }

    private static async Task<string> LogOfStart(string? maxBudget)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, "--engine=memory", "--log-level=debug");
        if (maxBudget is not null)
        {
            server.Variables["DOTNET_GCGen0MaxBudget"] = maxBudget;
        }

        await server.StartAgain(Cancellation);
        await Eventually.Holds(
            "the start is logged",
            () => Task.FromResult(server.Log.Contains("ready to serve", StringComparison.Ordinal)),
            TimeSpan.FromSeconds(60),
            Cancellation);
        return server.Log;
    }
}
