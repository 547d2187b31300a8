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
    public async Task A_host_grows_into_a_cluster_without_a_restart()
    {
        var (a, b) = ($"http://127.0.0.1:{LoopbackPorts.Take()}", $"http://127.0.0.1:{LoopbackPorts.Take()}");
        await using var first = await Start("a", a, []);
        await using var client = new GranaryClient(first.ClientUrls[0]);
        await client.PutAsync("key", "value", cancellationToken: Cancellation);
        await client.Administration.AddMemberAsync([b], cancellationToken: Cancellation);

        await using var second = await Start(
            "b", b, new() { ["initial-cluster"] = $"a={a},b={b}", ["initial-cluster-state"] = "existing" });
        await using var other = new GranaryClient(second.ClientUrls[0]);
        Assert.Equal("value", (await other.GetAsync("key", Cancellation))?.Value.ToString());
        var silos = await second.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0).GetHosts(true, Cancellation);
        Assert.Equal(2, silos.Count);
        Assert.Equal(("granary", "granary"), (first.OrleansClusterId, second.OrleansClusterId));
        Assert.False(first.Failed.IsCompleted);
    }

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
        Cancellation);
}
