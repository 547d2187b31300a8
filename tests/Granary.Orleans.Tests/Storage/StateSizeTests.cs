using System.Net;
using Granary.Orleans.Storage;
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
    public async Task A_growing_journal_is_logged_before_its_limit_and_at_it()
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

        ledger.Append(12 * PieceBytes).Ignore();
        await Eventually.Holds("the limit is named", () => Task.FromResult(log.CountOf("exceeds the limit") > 0), Generous, Cancellation);
        Assert.Contains(log.Messages, static message => message.Contains("ledger/growing/state has 36", StringComparison.Ordinal));

        // A graceful stop would wait for the grain's call.
        await host.StopAsync(new CancellationToken(canceled: true)).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    [Fact]
    public async Task Only_the_first_refusal_is_immediate()
    {
        var limit = new StateSizeLimit(PieceBytes, StoreFaultLog.None);
        using var stopping = new CancellationTokenSource();

        var first = limit.Check("key", 33 * PieceBytes, stopping.Token);
        var retry = limit.Check("key", 33 * PieceBytes, stopping.Token);
        await stopping.CancelAsync();

        await Assert.ThrowsAsync<ArgumentException>(() => first);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => retry);
    }
}
