using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas.Records;

namespace Granary.Grains.Leases;

/// <summary>Logs the remaining times of one slot's leases, for the next term. It runs on the scheduler of the slot's grain.</summary>
/// <remarks>
/// The invariant is that a stored checkpoint is never shorter than the time that the lease's client was promised:
/// <list type="number">
/// <item>A time is rounded up, and passed to the log in the turn that measures it. It so precedes any later renewal's record.</item>
/// <item>A renewal is acknowledged only once all earlier checkpoints are cleared, including those in flight.</item>
/// <item>An ID that is being granted gets no checkpoint, which could reach the new lease.</item>
/// <item>The log rejects the checkpoints of an earlier term.</item>
/// </list>
/// </remarks>
internal sealed class LeaseCheckpoints(long term, LeaseTimers timers, Func<IEnumerable<long>> granting, ICommitLog log)
{
    private const int LeasesPerRecord = 1000;
    private const long MinIntervalSeconds = 2;
    private const long MaxIntervalSeconds = 300;

    private Task _writing = Task.CompletedTask;

    /// <summary>Writes checkpoints whenever the term's age has doubled, so that short terms count and long ones cost little.</summary>
    public async Task Run(TimeProvider time, CancellationToken deactivating)
    {
        try
        {
            for (var age = 0L; ;)
            {
                var interval = Math.Clamp(age, MinIntervalSeconds, MaxIntervalSeconds);
                await Task.Delay(TimeSpan.FromSeconds(interval), time, deactivating);
                await WriteRound(minAgeSeconds: interval / 2, deactivating);
                age += interval;
            }
        }
        catch (OperationCanceledException) when (deactivating.IsCancellationRequested)
        {
            // The term is over.
        }
    }

    /// <summary>Writes a checkpoint for each lease that has aged by the given time since its last renewal or checkpoint.</summary>
    public async Task WriteRound(long minAgeSeconds, CancellationToken cancellationToken)
    {
        foreach (var leases in timers.All.Chunk(LeasesPerRecord).ToList())
        {
            cancellationToken.ThrowIfCancellationRequested();
            _writing = Write(leases, minAgeSeconds);
            await _writing;
        }
    }

    /// <summary>Clears the checkpoints of renewed leases. A leader that writes none must too, because the next may use them.</summary>
    /// <exception cref="EtcdException">The renewals must not be acknowledged.</exception>
    public async Task Clear(IEnumerable<Lease> renewed)
    {
        // If the log rejects the checkpoints in flight, as in a cluster of an earlier version, there may be nothing to clear.
        await _writing;
        var leases = renewed.Where(static lease => lease.MayHaveCheckpoint).Select(static lease => (lease, lease.Checkpoints)).ToList();
        try
        {
            await Append([.. leases.Select(static one => (one.lease.Id, 0L))]);
        }
        catch (EtcdException exception) when (exception.OutcomeUnknown)
        {
            // A renewal can safely be repeated at the next leader.
            throw new EtcdException(EtcdError.LeaderChanged);
        }

        foreach (var (lease, checkpoints) in leases)
        {
            lease.ClearedCheckpoints = Math.Max(lease.ClearedCheckpoints, checkpoints);
        }
    }

    private async Task Write(Lease[] leases, long minAgeSeconds)
    {
        // Without disk space, renewals could not clear the checkpoints.
        if (!log.IsLeading || log.NoSpaceReason is not null)
        {
            return;
        }

        var due = new List<Lease>();
        foreach (var lease in leases.Where(static lease => !lease.IsGone).ExceptBy(granting(), static lease => lease.Id))
        {
            var seconds = (long)Math.Ceiling(timers.Remaining(lease).TotalSeconds);
            if (seconds > 0 && lease.RestartSeconds - seconds >= minAgeSeconds)
            {
                lease.RestartSeconds = seconds;
                lease.Checkpoints++;
                due.Add(lease);
            }
        }

        try
        {
            await Append([.. due.Select(static lease => (lease.Id, lease.RestartSeconds))]);
        }
        catch (EtcdException exception)
        {
            // A missing checkpoint only prolongs a lease, and the next round writes another. A rejected one needs no clearing.
            foreach (var lease in due.Where(lease => !exception.OutcomeUnknown && lease.ClearedCheckpoints == lease.Checkpoints - 1))
            {
                lease.ClearedCheckpoints = lease.Checkpoints;
            }
        }
    }

    private Task Append((long Id, long RemainingSeconds)[] leases) =>
        leases.Length == 0 ? Task.CompletedTask : log.Administer(new LeaseCheckpointRecord(term, leases), Caller.Server);
}
