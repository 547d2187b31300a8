using Granary.Storage.Replicas;
using Granary.Storage.Scans;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Usage;

/// <summary>Runs the replica's background scans: one of each new content for its size samples, and one for each new quota.</summary>
internal sealed partial class UsageScans(Replica replica, TimeProvider time, ILogger<UsageScans> logger) : BackgroundService
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(1);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken) =>
        await Task.WhenAll(SampleSizes(stoppingToken), CountQuotas(stoppingToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task SampleSizes(CancellationToken stoppingToken)
    {
        for (var isFirst = true; ; isFirst = false)
        {
            // The first content may have its sizes from the last stop.
            var replaced = replica.Content.Replaced;
            if (!isFirst || replica.Sizes.RetainedBytes is null)
            {
                await Scan(ScanThreads.Bulk, replica.Sizes.Scan, "size estimates", stoppingToken);
            }

            var outdated = replica.Sizes.IsSampled ? Task.WhenAny(replaced, replica.Sizes.ExactScanRequested) : replaced;
            await outdated.WaitAsync(stoppingToken);
        }
    }

    private async Task CountQuotas(CancellationToken stoppingToken)
    {
        while (true)
        {
            await replica.Quotas.WaitForUncounted(stoppingToken);

            // Writes to the prefix wait for this count, so it must not wait for a snapshot.
            await Scan(ScanThreads.Ranges, replica.Quotas.Count, "quotas", stoppingToken);
        }
    }

    private async Task Scan(ScanThreads threads, Action<CancellationToken> scan, string purpose, CancellationToken stoppingToken)
    {
        while (true)
        {
            try
            {
                await threads.Run(() => scan(stoppingToken), stoppingToken);
                return;
            }
            catch (Exception exception) when (!stoppingToken.IsCancellationRequested)
            {
                LogFailed(logger, exception, purpose);
                await Task.Delay(RetryInterval, time, stoppingToken);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Error, "Cannot scan the store for its {Purpose}; retrying in a minute.")]
    private static partial void LogFailed(ILogger logger, Exception exception, string purpose);
}
