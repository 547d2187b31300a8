namespace Granary.Replication.Roles;

/// <summary>This process's view of the cluster's leader, and of how far its own replica lags.</summary>
public interface ILeadership
{
    /// <summary>This process's member ID; 0 until it has one.</summary>
    ulong MemberId { get; }

    /// <summary>Whether the log is replicated. If not, this process is always the leader.</summary>
    bool IsCluster => true;

    /// <summary>Whether every member can read a log that names the origins of writes.</summary>
    bool LogsOrigins => false;

    /// <summary>Whether this member is a learner, which follows but never becomes the leader.</summary>
    bool IsLearner { get; }

    /// <summary>Whether this member has failed, so that its replica applies no further records.</summary>
    bool HasFailed { get; }

    /// <summary>The most recent known leader.</summary>
    Leader Leader { get; }

    /// <summary>Whether the leader is sending heartbeats.</summary>
    bool IsLeaderAlive { get; }

    /// <summary>Whether this member has been without a leader for longer than a failover takes.</summary>
    bool IsFailoverOverdue => !IsLeaderAlive;

    /// <summary>Waits for a leader's heartbeat, for as long as a failover may be in progress. Cancellation ends the wait.</summary>
    /// <returns>Whether a leader is alive.</returns>
    ValueTask<bool> WaitForFailover(CancellationToken cancellationToken) => new(IsLeaderAlive);

    /// <summary>Waits for a leader that sends heartbeats and serves requests, and returns it.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">This member has failed.</exception>
    ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken);

    /// <summary>
    /// Reports that the leader was unreachable. Callers that need a leader then wait for its next heartbeat, or for another leader's.
    /// </summary>
    void ReportUnreachable(Leader leader);

    /// <summary>Waits until the leader differs from the given one, or this process has made progress in following it.</summary>
    Task Changed(Leader seen, CancellationToken cancellationToken);

    /// <summary>Waits until this process has applied the record with the given index.</summary>
    ValueTask WaitForApplied(RecordIndex index, CancellationToken cancellationToken);

    /// <summary>Waits until this process's replica has reached the given revision.</summary>
    ValueTask WaitForRevision(StoreRevision revision, CancellationToken cancellationToken);
}
