using Granary.Client;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Embedding;

public sealed class EmbeddedGrowthTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("granary-growth-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task A_host_grows_into_a_cluster_that_shares_its_grains()
    {
        var (a, b) = ($"http://127.0.0.1:{LoopbackPorts.Take()}", $"http://127.0.0.1:{LoopbackPorts.Take()}");
        await using var first = await Start("a", a, []);
        Assert.Equal(1, await CounterAt(first).Next());
        await first.Services.GetRequiredService<IGranaryClient>().Administration.AddMemberAsync([b], cancellationToken: Cancellation);

        await using var second = await Start(
            "b", b, new() { ["initial-cluster"] = $"a={a},b={b}", ["initial-cluster-state"] = "existing" });
        Assert.Equal((2, 3), (await CounterAt(second).Next(), await CounterAt(first).Next()));
        var silos = await second.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0).GetHosts(true, Cancellation);
        Assert.Equal(2, silos.Count);
        Assert.Equal(("granary", "granary"), (first.OrleansClusterId, second.OrleansClusterId));
        Assert.False(first.Failed.IsCompleted);
    }

    private static ICounterGrain CounterAt(GranaryHost host) =>
        host.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("counter");

    private Task<GranaryHost> Start(string name, string peerUrl, Dictionary<string, string> further) => GranaryHost.StartAsync(
        new Dictionary<string, string>(further)
        {
            ["name"] = name,
            ["data-dir"] = Path.Combine(_home, name),
            ["listen-client-urls"] = "http://127.0.0.1:0",
            ["advertise-client-urls"] = "http://127.0.0.1:0",
            ["listen-peer-urls"] = peerUrl,
            ["election-timeout"] = "5000",
            ["log-level"] = "fatal",
        },
        static silo => silo.AddGranaryClient(),
        Cancellation);
}
