using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.Transactions;

/// <summary>A silo with Orleans transactions, whose membership and transactional state are in the store.</summary>
internal static class BankSilo
{
    public static IHost Build(string store, string name, int port)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddGranaryClient(options => options.Endpoints.Add(store));
        builder.UseOrleans(silo => silo
            .UseGranaryClustering()
            .AddGranaryGrainStorageAsDefault()
            .UseTransactions()
            .Configure<SiloOptions>(options => options.SiloName = name)
            .Configure<ClusterMembershipOptions>(static options => options.ProbeTimeout = TimeSpan.FromSeconds(2))

            // A prepared account asks for the outcome of its transaction at this interval, by default once a minute.
            .Configure<TransactionalStateOptions>(static options => options.RemoteTransactionPingFrequency = TimeSpan.FromSeconds(2))
            .ConfigureEndpoints(IPAddress.Loopback, port, gatewayPort: 0));
        return builder.Build();
    }
}
