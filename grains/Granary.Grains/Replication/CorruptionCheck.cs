using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Replication;

/// <summary>
/// Periodically compares all replicas at one revision, on the leader. If a replica differs, it raises the CORRUPT alarm for that member,
/// which blocks requests until an operator intervenes.
/// </summary>
internal sealed partial class CorruptionCheck(
    ReplicaComparison comparison, ICommitLog log, ILeadership leadership, CorruptionCheckOptions options, ILogger<CorruptionCheck> logger) : BackgroundService
{
    // Shorter than the timeout of a call between silos.
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(9);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (options.Interval > TimeSpan.Zero && !stoppingToken.IsCancellationRequested)
        {
            await Task.Delay(options.Interval, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (leadership.Leader.IsLocal && !stoppingToken.IsCancellationRequested)
            {
                try
                {
                    await Compare(stoppingToken);
                }
                catch (Exception exception)
                {
                    Log.Failed(logger, exception.Message);
                }
            }
        }
    }

    private async Task Compare(CancellationToken stoppingToken)
    {
        var (revision, differing) = await comparison.Differing(WaitTimeout, stoppingToken);
        foreach (var member in differing)
        {
            Log.Differs(logger, member, revision);
            await log.Administer(new AlarmRecord(member, AlarmType.Corrupt, IsUp: true), Caller.Server);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Critical, "The replica of member {Member:x} differs from the others at revision {Revision}.")]
        public static partial void Differs(ILogger logger, ulong member, long revision);

        [LoggerMessage(2, LogLevel.Warning, "The corruption check could not compare the replicas: {Reason}")]
        public static partial void Failed(ILogger logger, string reason);
    }
}
