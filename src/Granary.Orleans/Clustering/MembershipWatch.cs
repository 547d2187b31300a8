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
    OwnRowCheck ownRow, ILogger<MembershipWatch> logger) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _ending = new();
    private Task _watching = Task.CompletedTask;

    public void Participate(ISiloLifecycle observer) => StartStep.WatchMembership.Run(observer,
        _ =>
        {
            // A clustering provider that was registered later replaces the table.
            if (table is GranaryMembershipTable own)
            {
                // A restore removes the row without an event, so the heartbeat finds that.
                own.OnMissingRow = ownRow.Run;
                _watching = Task.Run(Watch, CancellationToken.None);
            }

            return Task.CompletedTask;
        },
        async _ =>
        {
            await _ending.CancelAsync();
            await _watching;
        });

    public void Dispose() => _ending.Dispose();

    private async Task Watch()
    {
        var version = new MembershipKeys(cluster.Value.ClusterId).Version;
        while (!_ending.IsCancellationRequested)
        {
            try
            {
                // The watch reports progress when it starts, so earlier changes are picked up too.
                await foreach (var update in client.WatchAsync(version, new WatchOptions { ReportProgress = true }, _ending.Token))
                {
                    if (update.Events is [.., { IsDeletion: false } last] && !update.Events.Any(static change => change.IsDeletion))
                    {
                        var written = long.Parse(last.Value.ToString(), CultureInfo.InvariantCulture);
                        await membership.Refresh(new MembershipVersion(written), _ending.Token);
                    }
                    else
                    {
                        await ownRow.Run(_ending.Token);
                        await membership.Refresh(default, _ending.Token);
                    }
                }
            }
            catch (OperationCanceledException) when (_ending.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                // The silo still polls the table in the meantime.
                LogBrokenOff(logger, exception);
                await Task.Delay(Pause, _ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "The watch on the membership table failed; retrying.")]
    private static partial void LogBrokenOff(ILogger logger, Exception exception);
}
