using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Replication.Transitions;

/// <summary>A cluster member's view of its leader, and of how far its own replica lags.</summary>
internal sealed class ClusterLeadership(RoleLoop roles, ILogEngine engine, KnownLeader known, Replica replica, Follower follower, ClusterTimes times) : ILeadership
{
    public ulong MemberId => roles.MemberId;

    public bool LogsOrigins => roles.Version >= ClusterVersion.WriteOrigins;

    public bool IsLearner => engine.IsLearner && !Leader.IsLocal;

    public bool HasFailed => roles.Failure is not null;

    public Leader Leader => known.Leader;

    public bool IsLeaderAlive =>
        Leader.IsLocal ? roles.Leading?.IsLeading is true : known.LastHeartbeat.IsWithin(times.ElectionTimeout / 2);

    public bool IsFailoverOverdue => !IsLeaderAlive && !known.LastAlive.IsWithin(times.FailoverTimeout);

    public ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken)
    {
        var leader = Leader;
        return CanServe(leader) ? new(leader) : AwaitLeader(cancellationToken);
    }

    public async ValueTask<bool> WaitForFailover(CancellationToken cancellationToken)
    {
        var start = BootClock.Instance.GetTimestamp();
        for (var changed = known.NextChange; !IsLeaderAlive; changed = known.NextChange)
        {
            // A process that was paused has not read the heartbeats yet, so every call waits briefly.
            var hasWaited = BootClock.Instance.GetElapsedTime(start) >= 2 * times.HeartbeatInterval;
            if ((hasWaited && IsFailoverOverdue) || HasFailed || cancellationToken.IsCancellationRequested)
            {
                return false;
            }

            await changed.WaitAsync(times.HeartbeatInterval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return true;
    }

    public void ReportUnreachable(Leader leader)
    {
        if (ReferenceEquals(leader, Leader) && !leader.IsLocal)
        {
            known.LastHeartbeat.Forget();
        }
    }

    public Task Changed(Leader seen, CancellationToken cancellationToken) => known.Changed(seen, cancellationToken);

    public ValueTask WaitForApplied(RecordIndex index, CancellationToken cancellationToken) =>
        new(follower.Reached(state => state.AppliedIndex >= index.Value, cancellationToken));

    public ValueTask WaitForRevision(StoreRevision revision, CancellationToken cancellationToken) =>
        new(follower.Reached(state => state.Revision >= revision.Value, cancellationToken));

    /// <summary>Whether requests can be served under a leader: it sends heartbeats, and this member has all records from before its term.</summary>
    public bool CanServe(Leader leader) => leader.IsLocal || (leader.Term > 0 && replica.State.LeaderId == leader.Id && IsLeaderAlive);

    private async ValueTask<Leader> AwaitLeader(CancellationToken cancellationToken)
    {
        while (true)
        {
            var changed = known.NextChange;
            var leader = Leader;
            if (CanServe(leader))
            {
                return leader;
            }

            EtcdException.ThrowIf(HasFailed ? EtcdError.Stopped : null);
            await changed.WaitAsync(cancellationToken);
        }
    }
}
