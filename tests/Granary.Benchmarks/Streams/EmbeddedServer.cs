extern alias program;

using Granary.Client;
using Granary.Streams;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using program::Granary.Server;

namespace Granary.Benchmarks.Streams;

/// <summary>A server with a data directory in this process, and a gRPC client of it.</summary>
internal sealed class EmbeddedServer(GranaryHost host, string directory) : IAsyncDisposable
{
    public GranaryClient Client { get; } = new(host.ClientUrls[0]);

    public IGrainFactory Grains => host.Services.GetRequiredService<IGrainFactory>();

    /// <summary>Starts a server. It has durable subscriptions only if there are <paramref name="arrivals"/> to count.</summary>
    public static async Task<EmbeddedServer> Start(Arrivals? arrivals, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("granary-streams-").FullName;
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var settings = new Dictionary<string, string>
        {
            ["data-dir"] = directory,
            ["listen-client-urls"] = address,
            ["advertise-client-urls"] = address,
            ["log-level"] = "error",
        };
        var host = await GranaryHost.StartAsync(
            settings,
            silo =>
            {
                if (arrivals is not null)
                {
                    silo.AddGranaryDurableSubscriptions().Services.AddSingleton(arrivals);
                }
            },
            cancellationToken);
        return new EmbeddedServer(host, directory);
    }

    /// <summary>Runs this program as a member of the cluster of <see cref="DeliveryPauses"/>.</summary>
    public static Task<int> Serve(string[] args) => GranaryHost.RunAsync(
        args, static silo => silo.AddGranaryClient().AddGranaryDurableSubscriptions().Services.AddHostedService<DeliveryPauses.Starter>());

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        await host.DisposeAsync();
        Directory.Delete(directory, recursive: true);
    }
}
