using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.Storage;

public sealed class StateSizeTests(BothServers servers)
{
    private const int PieceBytes = 1000;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_growing_journal_is_logged_before_its_limit_and_refused_at_it()
    {
        var log = new RecordedLog();
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddProvider(log);
        builder.Services.AddGranaryClient(servers.Of(Product.Granary).Address);
        builder.UseOrleans(static silo => silo
            .UseGranaryClustering()
            .AddGranaryGrainStorageAsDefault(static options => options.PieceBytes = PieceBytes)
            .AddLogStorageBasedLogConsistencyProvider(LedgerGrain.Provider)
            .Configure<ClusterOptions>(static options => options.ClusterId = options.ServiceId = $"{Guid.NewGuid():N}")
            .ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), gatewayPort: 0));
        using var host = builder.Build();
        await host.StartAsync(Cancellation);
        var ledger = host.Services.GetRequiredService<IGrainFactory>().GetGrain<ILedgerGrain>("growing");

        await ledger.Append(12 * PieceBytes);
        Assert.Equal(0, log.CountOf("cannot be saved once"));
        await ledger.Append(12 * PieceBytes);
        Assert.Equal(1, log.CountOf("cannot be saved once it has more than 32000"));

        var refusal = await Assert.ThrowsAsync<ArgumentException>(() => ledger.Append(12 * PieceBytes));
        Assert.Contains("ledger/growing/state has 36", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(2, await ledger.Count());
        await host.StopAsync(Cancellation);
    }
}
