using Granary.Client;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;

namespace Granary.Benchmarks.Streams;

/// <summary>An application with a data directory in this process, and a gRPC client of its store.</summary>
internal sealed class EmbeddedServer(IHost host, string address, string directory) : IAsyncDisposable
{
    public GranaryClient Client { get; } = new(address);

    public IGranaryClient InProcessClient => host.Services.GetRequiredService<IGranaryClient>();

    public IGrainFactory Grains => host.Services.GetRequiredService<IGrainFactory>();

    /// <param name="arrivals">Counts the events that reach its subscribers.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    public static async Task<EmbeddedServer> Start(Arrivals? arrivals, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("granary-streams-").FullName;
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var host = FlaggedApplication.Build(
            ["--engine=embedded", $"--data-dir={directory}", $"--listen-client-urls={address}"],
            silo => silo.Services.AddSingleton(arrivals ?? new Arrivals()));
        await host.StartAsync(cancellationToken);
        return new EmbeddedServer(host, address, directory);
    }

    /// <summary>Runs this program as a member of the cluster of <see cref="DeliveryPauses"/>.</summary>
    public static Task<int> Serve(string[] flags) =>
        FlaggedApplication.Serve(flags, static silo => silo.Services.AddHostedService<DeliveryPauses.Starter>());

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        await host.StopAsync();
        host.Dispose();
        Directory.Delete(directory, recursive: true);
    }
}
