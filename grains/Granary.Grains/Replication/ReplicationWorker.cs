using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Replication;

/// <summary>
/// Fetches log records from the leader in consecutive long polls, so that this follower lags by one network hop. Records come from the
/// database instead if the leader no longer has them in memory, or is unreachable.
/// </summary>
internal sealed partial class ReplicationWorker(
    StoreGrainFactory grains, ILeadership leadership, LeaderConnection connection, IRecordRelay replication, Replica replica,
    ILogger<ReplicationWorker> logger) : BackgroundService
{
    private static readonly TimeSpan PauseAfterFailure = TimeSpan.FromMilliseconds(50);

    // The leader responds within a fraction of a second, whether or not it has new records.
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(5);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            var leader = leadership.Leader;
            try
            {
                if (leader.IsLocal || leader.Term == 0)
                {
                    await leadership.Changed(leader, stoppingToken);
                }
                else if (!await Fetch(leader, stoppingToken))
                {
                    await Pause(leader, stoppingToken);
                }
            }
            catch (Exception exception)
            {
                if (!stoppingToken.IsCancellationRequested && !leader.TermEnded.IsCancellationRequested)
                {
                    Log.Failed(logger, exception.Message);
                }

                if (exception is OrleansException)
                {
                    replication.ReportUnreachable(leader);
                }

                replication.Take(leader, 0, null);
                await Pause(leader, stoppingToken);
            }
        }
    }

    private async Task Pause(Leader leader, CancellationToken stoppingToken) =>
        await leadership.Changed(leader, stoppingToken).WaitAsync(PauseAfterFailure, stoppingToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task<bool> Fetch(Leader leader, CancellationToken stoppingToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, connection.TokenOf(leader));
        var after = replication.AppliedIndex;
        var response = await grains.GetGrain<IReplicationGrain>(KeyRangeGrainKey.OfKeyspace(leader.Term)).Records(after, ended.Token).AsTask().WaitAsync(WaitTimeout, ended.Token);
        replica.Feed.Spans.Import(response.Spans);
        return replication.Take(leader, after + 1, response.Records);
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Debug, "Cannot fetch log records from the leader; reading them from PostgreSQL: {Reason}")]
        public static partial void Failed(ILogger logger, string reason);
    }
}
