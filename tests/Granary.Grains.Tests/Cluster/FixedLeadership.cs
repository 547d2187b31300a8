using Granary.Model;
using Granary.Replication;
using Granary.Replication.Roles;

namespace Granary.Grains.Tests.Cluster;

/// <summary>A member's view of a leader that never changes. Replicas never lag, because <see cref="InMemoryLog"/> applies to all of them.</summary>
internal sealed class FixedLeadership(bool isLeader) : ILeadership
{
    public ulong MemberId => AppliedLog.Founding.MemberId + (isLeader ? 0UL : 1UL);

    public bool IsLearner => false;

    public bool HasFailed => false;

    public Leader Leader { get; private set; } =
        new(AppliedLog.Founding.Term, AppliedLog.Founding.LeaderId, AppliedLog.Founding.MemberId, "", isLeader, CancellationToken.None);

    public bool IsLeaderAlive => true;

    /// <summary>Sets the leader's address, which is known only once its silo has started.</summary>
    public void Follow(SiloAddress leader) => Leader = Leader with { Silo = leader.ToParsableString() };

    public ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken) => new(Leader);

    public void ReportUnreachable(Leader leader) => throw new NotSupportedException();

    public Task Changed(Leader seen, CancellationToken cancellationToken) => Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);

    public ValueTask WaitForApplied(RecordIndex index, CancellationToken cancellationToken) => default;

    public ValueTask WaitForRevision(StoreRevision revision, CancellationToken cancellationToken) => default;
}
