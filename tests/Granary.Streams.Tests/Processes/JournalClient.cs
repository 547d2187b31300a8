using Granary.Client;
using Granary.Orleans;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace Granary.Streams.Tests.Processes;

internal static class JournalClient
{
    /// <summary>Subscribes journal grains explicitly, as an Orleans client that finds the application through its store.</summary>
    public static async Task Subscribe(string store, IEnumerable<string> grains, string prefix)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddGranaryClient(store);
        builder.UseOrleansClient(static client =>
            client.UseGranaryClustering().Configure<ClusterOptions>(static cluster => cluster.ClusterId = FlaggedApplication.Id));
        using var host = builder.Build();
        await host.StartAsync();
        var factory = host.Services.GetRequiredService<IGrainFactory>();
        await Task.WhenAll(grains.Select(grain => factory.GetGrain<IJournalGrain>(grain).Subscribe(prefix)));
        await host.StopAsync();
    }
}
