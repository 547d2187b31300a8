using Granary.Replication.Commits;
using Granary.Storage.Replicas;

namespace Granary.Replication.Roles;

/// <summary>The leadership of a process that does not share its log: it is the leader for as long as the log can be written.</summary>
public sealed class SoleLeadership(Replica replica, ICommitLog log) : ILeadership
{
    private volatile Leader? _leader;

    public ulong MemberId => replica.State.MemberId;

    public bool IsLearner => false;

    public Leader Leader
    {
        get
        {
            var state = replica.State;
            var leader = _leader;
            return leader?.Term == state.Term ? leader : _leader = new Leader(state.Term, state.LeaderId, state.MemberId, "", IsOwn: true, CancellationToken.None);
        }
    }

    public bool IsLeaderAlive => log.Failure is null;

    public ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken) => new(Leader);

    public void ReportUnreachable(Leader leader)
    {
        // The leader is this process, so it is always reachable.
    }

    public Task Changed(Leader seen, CancellationToken cancellationToken) => Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);

    public ValueTask WaitForApplied(long index, CancellationToken cancellationToken) => default;

    public ValueTask WaitForRevision(long revision, CancellationToken cancellationToken) => default;
}
