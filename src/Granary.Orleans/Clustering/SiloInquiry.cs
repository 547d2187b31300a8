using System.Diagnostics;
using Granary.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Finds out whether a listed silo uses this silo's store, after this silo has written its origin.</summary>
/// <remarks>
/// A silent silo that has started in a store with another ID is foreign, so a restore waits for no probes. A copied disk has the original's
/// ID, so otherwise an active silo is asked until it responds or is dead. Orleans would wait for it just as long, and would then join it.
/// Orleans waits longer than for its probes, in case this silo is the one that is cut off. A challenge through the store rules that out.
/// </remarks>
internal sealed partial class SiloInquiry(
    SameStoreService.Client others,
    SiloChallenges challenges,
    IMembershipTable table,
    ILocalSiloDetails local,
    IOptions<ClusterMembershipOptions> options,
    ILogger<ForeignSilos> logger)
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    private readonly ClusterMembershipOptions _options = options.Value;

    private TimeSpan ProbeTime => _options.ProbeTimeout * _options.NumMissedProbesLimit;

    /// <param name="silo">The listed silo.</param>
    /// <param name="hasStartedHere">Whether it has started in a store with this one's ID.</param>
    /// <param name="hasReplica">
    /// Whether it is in the process of a member. If not, all silos may be starved while the store works, and this one must not end them.
    /// </param>
    /// <param name="cancellationToken">Cancels the inquiry.</param>
    public async Task<SiloVerdict> Run(SiloAddress silo, bool hasStartedHere, bool hasReplica, CancellationToken cancellationToken)
    {
        if (silo.Endpoint.Equals(local.SiloAddress.Endpoint))
        {
            return silo.Generation < local.SiloAddress.Generation ? SiloVerdict.Gone : SiloVerdict.Unknown;
        }

        var start = Stopwatch.GetTimestamp();
        (long Revision, long StartedAt)? challenge = null;
        for (var attempt = 1; Stopwatch.GetElapsedTime(start) < _options.MaxJoinAttemptTime; attempt++)
        {
            var asking = Ask(silo, cancellationToken);
            await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (asking.IsCompletedSuccessfully)
            {
                return await asking ? SiloVerdict.SameStore : SiloVerdict.Foreign;
            }

            var failure = asking.Exception?.InnerException;
            var isRejected = failure is OrleansMessageRejectionException;
            var isRefused = attempt == 1 && isRejected;
            var hasMissedProbes = Stopwatch.GetElapsedTime(start) >= ProbeTime;
            if (failure is GranaryException)
            {
                // It runs, but cannot read its store.
                if (hasMissedProbes)
                {
                    break;
                }
            }
            else if (!hasStartedHere || await table.ReadRowAsync(silo, cancellationToken) is not { Members: [var (row, _)] })
            {
                break;
            }
            else if (row.Status != SiloStatus.Active)
            {
                return row.Status == SiloStatus.Dead ? SiloVerdict.Gone : SiloVerdict.Unknown;
            }
            else if (_options.LivenessEnabled)
            {
                var isGone = (HasMissedHeartbeats(row) && (isRefused || hasMissedProbes))
                    || (isRejected && await challenges.HasExited(silo, cancellationToken))
                    || (challenge is var (revision, startedAt) && Stopwatch.GetElapsedTime(startedAt) >= ProbeTime
                        && await challenges.IsIgnored(silo, revision, cancellationToken));
                if (isGone)
                {
                    return SiloVerdict.Gone;
                }

                if (challenge is null && hasReplica && await challenges.Start(silo, cancellationToken) is { } started)
                {
                    challenge = (started, Stopwatch.GetTimestamp());
                }
            }

            if (attempt == 2)
            {
                LogWaiting(logger, silo);
            }

            await Task.Delay(RetryInterval, cancellationToken);
        }

        return hasStartedHere ? SiloVerdict.Unknown : SiloVerdict.Foreign;
    }

    [LoggerMessage(2, LogLevel.Warning, "This silo waits until the silo {Silo} responds, or is declared dead.")]
    private static partial void LogWaiting(ILogger logger, SiloAddress silo);

    private bool HasMissedHeartbeats(MembershipEntry row)
    {
        var latest = row.IAmAliveTime > row.StartTime ? row.IAmAliveTime : row.StartTime;
        return DateTime.UtcNow - latest > _options.IAmAliveTablePublishTimeout * _options.NumMissedTableIAmAliveLimit;
    }

    private async Task<bool> Ask(SiloAddress silo, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ResponseTimeout);
        var asking = others.Of(silo).HasOriginOf(local.SiloAddress, timeout.Token);
        asking.Ignore();
        return await asking.WaitAsync(timeout.Token);
    }
}
