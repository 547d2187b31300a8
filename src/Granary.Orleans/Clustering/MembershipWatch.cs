using System.Globalization;
using Granary.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Makes the silo refresh its membership view as soon as the table changes, instead of at its next poll.</summary>
internal sealed partial class MembershipWatch(
    IGranaryClient client, IOptions<ClusterOptions> cluster, IClusterMembershipService membership, IMembershipTable table,
    OwnRowCheck ownRow, ILogger<MembershipWatch> logger) : SiloWorker
{
    public override void Participate(ISiloLifecycle lifecycle) => StartStep.WatchMembership.Run(lifecycle, Start, End);

    private Task Start(CancellationToken cancellationToken)
    {
        // A clustering provider that was registered later replaces the table.
        if (table is not GranaryMembershipTable own)
        {
            return Task.CompletedTask;
        }

        // A restore removes the row without an event, so the heartbeat finds that.
        own.OnMissingRow = ownRow.Run;

        // After a failure, the silo still polls the table.
        return Begin(stopping => new WorkerLoop(failure => LogBrokenOff(logger, failure)).Run(Watch, stopping));
    }

    private async Task Watch(CancellationToken stopping)
    {
        // The watch reports progress when it starts, so earlier changes are picked up too.
        var version = new MembershipKeys(cluster.Value.ClusterId).Version;
        await foreach (var update in client.WatchAsync(version, new WatchOptions { ReportProgress = true }, stopping))
        {
            if (update.Events is [.., { IsDeletion: false } last] && !update.Events.Any(static change => change.IsDeletion))
            {
                var written = long.Parse(last.Value.ToString(), CultureInfo.InvariantCulture);
                await membership.Refresh(new MembershipVersion(written), stopping);
            }
            else
            {
                await ownRow.Run(stopping);
                await membership.Refresh(default, stopping);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "The watch on the membership table failed; retrying.")]
    private static partial void LogBrokenOff(ILogger logger, Exception exception);
}
