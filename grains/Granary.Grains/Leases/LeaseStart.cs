using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Replication.Roles;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Leases;

/// <summary>
/// Activates the lease grains when this silo becomes the leader. They must not wait for a caller, because the stored leases start to expire
/// from that moment.
/// </summary>
internal sealed partial class LeaseStart(
    StoreGrainFactory grains, ILeadership leadership, KeyRangeOptions options, ILogger<LeaseStart> logger) : BackgroundService
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await options.Admitted.WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var started = 0L;
        while (!stoppingToken.IsCancellationRequested)
        {
            var leader = leadership.Leader;
            try
            {
                if (leader.IsLocal && leader.Term != started)
                {
                    await Task.WhenAll(Enumerable.Range(0, LeaseGrainKey.Slots).Select(slot =>
                        grains.GetGrain<ILeaseGrain>(LeaseGrainKey.Of(leader.Term, slot)).Start().AsTask()));
                    started = leader.Term;
                }

                await leadership.Changed(leader, stoppingToken);
            }
            catch (Exception exception)
            {
                if (!stoppingToken.IsCancellationRequested && leadership.Leader == leader)
                {
                    Log.Failed(logger, exception);
                    await Task.Delay(RetryInterval, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "The new leader could not start the lease timers; retrying.")]
        public static partial void Failed(ILogger logger, Exception exception);
    }
}
