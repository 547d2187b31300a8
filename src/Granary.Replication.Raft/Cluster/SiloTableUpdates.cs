using Microsoft.Extensions.Hosting;
using Orleans.Runtime;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Makes the silo read the membership table when the log has changed it.</summary>
/// <remarks>It replaces Orleans' gossip, with which a starting or stopping silo waits for seconds if it cannot reach another.</remarks>
internal sealed class SiloTableUpdates(ClusterView view, TimeSpan pollInterval, IClusterMembershipService membership) : BackgroundService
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

            await changed.WaitAsync(pollInterval, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
