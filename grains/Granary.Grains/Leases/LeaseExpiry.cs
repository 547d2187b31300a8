using System.Runtime.CompilerServices;
using Granary.Grains.Tracing;
using Granary.Mvcc.Errors;
using Granary.Replication;
using Granary.Replication.Commits;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Grains.Leases;

/// <summary>The background loop that revokes the expired leases of one slot. It runs on the scheduler of the slot's grain.</summary>
/// <remarks>
/// A lease is not charged for time in which its client could not renew it. The loop checks the clock often enough for the timers to detect
/// a paused process, and stops the timers while leadership is unconfirmed. A failed revocation is retried until it succeeds.
/// </remarks>
internal sealed partial class LeaseExpiry(
    LeaseTimers timers, LeaseTracker tracker, LeaseWrites writes, ICommitLog log, TimeProvider time, LeaseMetrics metrics, ILogger logger)
{
    private const int MaxConcurrentRevocations = 1000;

    // Shorter than any TTL, so a lease granted during the wait is not missed, and short enough that only a pause leaves the clock unchecked
    // for longer.
    private static readonly TimeSpan CheckInterval = LeaseTimers.PauseThreshold / 2;

    // After this long without confirmed leadership, all leases restart as in a new term.
    private static readonly TimeSpan MaxUnconfirmed = TimeSpan.FromSeconds(ILeaseGrain.MinTtlSeconds);

    // The total length of the pauses that have been logged.
    private TimeSpan _reportedPauses;

    /// <summary>Runs until the term is over or the grain deactivates, and then waits for the revocations in progress.</summary>
    /// <param name="isCurrentTerm">Returns whether this silo is still the leader in the grain's term.</param>
    /// <param name="onTermOver">Called when it is not.</param>
    /// <param name="deactivating">Canceled when the grain deactivates.</param>
    public async Task Run(Func<bool> isCurrentTerm, Action onTermOver, CancellationToken deactivating)
    {
        // This is background work, and must not inherit the context of the request that activated the grain.
        RequestContext.Clear();
        var running = new HashSet<Task>();
        long? unconfirmedSince = null;
        while (!deactivating.IsCancellationRequested)
        {
            if (!isCurrentTerm())
            {
                // A later leader has restarted all leases.
                onTermOver();
                break;
            }

            if (!log.IsLeading)
            {
                // No client can renew a lease now, and a new leader would not charge this time either.
                unconfirmedSince ??= time.GetTimestamp();
                timers.RecordPause();
                await WaitForNextCheck(deactivating);
                continue;
            }

            if (unconfirmedSince is { } since)
            {
                // After a long outage, give clients time to reconnect. Not after a brief one, because a lease that is not renewed must still expire.
                if (time.GetElapsedTime(since) > MaxUnconfirmed)
                {
                    timers.RenewAll();
                }

                unconfirmedSince = null;
            }

            ReportPauses();
            tracker.ResolveUnknownGrants();
            while (running.Count < MaxConcurrentRevocations && timers.TakeExpired() is { } lease)
            {
                running.Add(Expire(lease, deactivating));
            }

            running.RemoveWhere(static task => task.IsCompleted);
            var untilNext = timers.UntilNext();
            var wait = Task.Delay(Delay(untilNext), untilNext < 2 * CheckInterval ? time : CoarseClock.For(time), deactivating);
            await (running.Count < MaxConcurrentRevocations ? wait : Task.WhenAny([wait, .. running])).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }

        await Task.WhenAll(running);
    }

    /// <summary>Waits until the next clock check is due. Returns immediately once the grain is deactivating.</summary>
    private ConfiguredTaskAwaitable WaitForNextCheck(CancellationToken deactivating) =>
        Task.Delay(CheckInterval, time, deactivating).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

    private void ReportPauses()
    {
        timers.CheckClock();
        if (timers.Paused - _reportedPauses is var paused && paused > TimeSpan.Zero && timers.Count > 0)
        {
            Log.Paused(logger, paused, timers.Count);
        }

        _reportedPauses = timers.Paused;
    }

    private static TimeSpan Delay(TimeSpan? next) =>
        next is not { } until || until > CheckInterval ? CheckInterval
        : until < TimeSpan.FromMilliseconds(1) ? TimeSpan.FromMilliseconds(1)
        : until;

    private async Task Expire(Lease lease, CancellationToken deactivating)
    {
        using var span = GrainTrace.StartRoot("lease expiry");
        span?.SetLease(lease.Id);
        try
        {
            await writes.RevokeExpired(lease.Id);
            metrics.Expired.Add(1);
            metrics.Lateness.Record(-timers.Remaining(lease).TotalSeconds);
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.LeaseNotFound)
        {
            // A client revoked the lease first.
        }
        catch (Exception exception)
        {
            if (!deactivating.IsCancellationRequested)
            {
                if (!lease.IsFailureLogged)
                {
                    lease.IsFailureLogged = true;
                    Log.NotRevoked(logger, lease.Id, exception.Message);
                }

                await WaitForNextCheck(deactivating);
                timers.Requeue(lease);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(2, LogLevel.Warning, "The server was paused or could not reach the log for {Paused}, so clients could not renew leases; extending {Leases} leases by that time.")]
        public static partial void Paused(ILogger logger, TimeSpan paused, int leases);

        [LoggerMessage(1, LogLevel.Warning, "Cannot revoke expired lease {Lease:x}; retrying until it succeeds: {Reason}")]
        public static partial void NotRevoked(ILogger logger, long lease, string reason);
    }
}
