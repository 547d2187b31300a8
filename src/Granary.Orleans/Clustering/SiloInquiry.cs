using System.Diagnostics;
using Granary.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Gathers evidence of whether a listed silo uses this silo's store, after this silo has written its origin.</summary>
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

    private readonly ClusterMembershipOptions _options = options.Value;

    /// <summary>Asks a silo until the evidence decides, or Orleans must.</summary>
    /// <param name="silo">The listed silo.</param>
    /// <param name="listed">What the store says about it.</param>
    /// <param name="cancellationToken">Cancels the inquiry.</param>
    public async Task<SiloEvidence> Run(SiloAddress silo, SiloEvidence listed, CancellationToken cancellationToken)
    {
        if (silo.Endpoint.Equals(local.SiloAddress.Endpoint))
        {
            return new SiloEvidence { IsReplaced = silo.Generation < local.SiloAddress.Generation };
        }

        var start = Stopwatch.GetTimestamp();
        long? rejectedSince = null;
        var observation = new SiloObservation(silo, challenges, TimeProvider.System);
        for (var attempt = 1; Stopwatch.GetElapsedTime(start) < _options.MaxJoinAttemptTime; attempt++)
        {
            var askedAt = Stopwatch.GetTimestamp();
            var asking = Ask(silo, cancellationToken);
            await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (asking.IsCompletedSuccessfully)
            {
                return listed with { SharesStore = await asking };
            }

            var failure = asking.Exception?.InnerException;
            rejectedSince = failure is OrleansMessageRejectionException ? rejectedSince ?? askedAt : null;
            if (failure is GranaryException)
            {
                // It runs, but cannot read its store.
                if (Stopwatch.GetElapsedTime(start) >= _options.ProbeTimeout * _options.NumMissedProbesLimit)
                {
                    break;
                }
            }
            else if (listed.HasStartedElsewhere || await table.ReadRowAsync(silo, cancellationToken) is not { Members: [var (row, _)] })
            {
                break;
            }
            else if (row.Status != SiloStatus.Active)
            {
                return listed with { IsListedAsDead = row.Status == SiloStatus.Dead };
            }
            else if (_options.LivenessEnabled)
            {
                // The periods end when the call was made, because the silo may have returned during the read of its row.
                var silent = listed with
                {
                    ProbeTime = SiloEvidence.ProbeTimeOf(_options),
                    HasMissedHeartbeats = HasMissedHeartbeats(row),
                    SilentFor = Stopwatch.GetElapsedTime(start, askedAt),
                    RejectedFor = rejectedSince is { } since ? Stopwatch.GetElapsedTime(since, askedAt) : null,
                };
                var evidence = await observation.AddTo(silent, cancellationToken);
                if (SiloRetirement.Decide(evidence) != SiloVerdict.Unknown)
                {
                    return evidence;
                }
            }

            if (attempt == 2)
            {
                LogWaiting(logger, silo);
            }

            await Task.Delay(SiloObservation.Interval, cancellationToken);
        }

        return listed;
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
