using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Replication.Transitions;

/// <summary>The leadership of a single server. It is the leader until it grows into a cluster, whose leadership then applies.</summary>
public sealed class StandaloneLeadership : ILeadership, IDisposable
{
    private readonly KnownLeader _own = new();
    private readonly ICommitLog _log;
    private volatile ILeadership? _cluster;

    public StandaloneLeadership(Replica replica, ICommitLog log)
    {
        _log = log;
        var state = replica.State;
        _own.Begin(state.Term, state.LeaderId, state.MemberId, "", isLocal: true);
    }

    public ulong MemberId => _own.Leader.MemberId;

    public bool IsCluster => _cluster is not null;

    public bool LogsOrigins => _cluster is { LogsOrigins: true };

    public bool IsLearner => false;

    public bool HasFailed => _cluster?.HasFailed ?? _log.Failure is not null;

    public Leader Leader
    {
        get
        {
            // The own term is read first: if it has ended, the cluster's is certainly visible.
            var own = _own.Leader;
            return _cluster?.Leader ?? own;
        }
    }

    public bool IsLeaderAlive => _cluster?.IsLeaderAlive ?? _log.Failure is null;

    public bool IsFailoverOverdue => _cluster?.IsFailoverOverdue ?? !IsLeaderAlive;

    /// <summary>Ends the single server's term. This process must be the cluster's only member.</summary>
    public void ContinueAs(ILeadership cluster)
    {
        _cluster = cluster;
        _own.End();
    }

    public ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken) =>
        _cluster?.WaitForLeader(cancellationToken) ?? new(Leader);

    public ValueTask<bool> WaitForFailover(CancellationToken cancellationToken) =>
        _cluster?.WaitForFailover(cancellationToken) ?? new(IsLeaderAlive);

    public void ReportUnreachable(Leader leader) => _cluster?.ReportUnreachable(leader);

    public Task Changed(Leader seen, CancellationToken cancellationToken) =>
        _cluster?.Changed(seen, cancellationToken) ?? _own.Changed(seen, cancellationToken);

    public ValueTask WaitForApplied(RecordIndex index, CancellationToken cancellationToken) =>
        _cluster?.WaitForApplied(index, cancellationToken) ?? default;

    public ValueTask WaitForRevision(StoreRevision revision, CancellationToken cancellationToken) =>
        _cluster?.WaitForRevision(revision, cancellationToken) ?? default;

    public void Dispose() => _own.Dispose();
}
