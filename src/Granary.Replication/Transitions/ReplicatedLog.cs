using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Transitions;

/// <summary>The commit log of a cluster member: that of its current term while it is the leader. Otherwise every write is rejected.</summary>
internal sealed class ReplicatedLog(RoleLoop roles, Replica replica, Func<DiskCapacity>? disk) : ICommitLog
{
    public long Term => replica.State.Term;

    public Exception? FailureCause => roles.Failure;

    public Task Failed => roles.Failed;

    public string? NoSpaceReason => roles.Leading?.NoSpaceReason ?? (disk?.Invoke() ?? DiskCapacity.Writes).NoSpaceReason();

    public bool MayUseReserve(IMessage request) => roles.Leading?.MayUseReserve(request) is true;

    public bool IsLeading => roles.Leading?.IsLeading is true;

    private CommitLog Leading => roles.Leading ?? throw new EtcdException(EtcdError.LeaderChanged);

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => Leading.ConfirmLeadership(cancellationToken);

    public Task<AppendOutcome> Append(CommitBatch batch) => Leading.Append(batch);

    public Task Compact(long revision, Caller caller) => Leading.Compact(revision, caller);

    public Task Administer(LogRecord record, Caller caller) => Leading.Administer(record, caller);

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null) => Leading.ChangeAuth(evaluate, origin);

    public Task Fence(WriteOrigin origin) => Leading.Fence(origin);

    public bool IsPipelined => roles.Leading?.IsPipelined is true;

    public bool IsFenced(WriteOrigin origin) => roles.Leading?.IsFenced(origin) is true;
}
