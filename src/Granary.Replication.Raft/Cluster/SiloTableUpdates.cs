using Granary.Replication.Engines;
using Microsoft.Extensions.Hosting;
using Orleans.Runtime;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Makes the silo read the membership table when the log has changed it.</summary>
/// <remarks>It replaces Orleans' gossip, with which a starting or stopping silo waits for seconds if it cannot reach another.</remarks>
internal sealed class SiloTableUpdates(ClusterView view, ClusterTimes times, IClusterMembershipService membership) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            var changed = view.NextChange;
            var version = new MembershipVersion(view.Known.SiloTableVersion);
            if (version > membership.CurrentSnapshot.Version)
            {
                // The read fails while there is no leader, and is then repeated.
                await membership.Refresh(version, stoppingToken).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            // The role loop reads the view after each heartbeat, which completes this task. The timeout covers a loop that is busy.
            var timeout = version > membership.CurrentSnapshot.Version ? times.HeartbeatInterval : times.ElectionTimeout;
            await changed.WaitAsync(timeout, CoarseClock.Instance, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
