using System.Globalization;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A silo in a process of its own, which joins a test's cluster with four queues.</summary>
internal static class WorkerSilo
{
    /// <param name="arguments">The store, the cluster's ID, the silo's port and a seed.</param>
    /// <param name="configure">It gets that seed.</param>
    public static Task Run(string[] arguments, Action<ISiloBuilder, int> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddGranaryClient(client => client.Endpoints.Add(arguments[0]));
        builder.UseOrleans(silo =>
        {
            silo.UseGranaryClustering()
                .AddGranaryGrainStorageAsDefault()
                .AddGranaryGrainStorage("PubSubStore")
                .AddGranaryQueueStreams(GranaryQueueStreams.ProviderName, static queues => queues.QueueCount = 4)
                .Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = arguments[1])
                .ConfigureEndpoints(IPAddress.Loopback, int.Parse(arguments[2], CultureInfo.InvariantCulture), gatewayPort: 0);
            configure(silo, int.Parse(arguments[3], CultureInfo.InvariantCulture));
        });
        return builder.Build().RunAsync();
    }
}
