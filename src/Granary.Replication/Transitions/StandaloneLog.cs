using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Replication.Commits;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Transitions;

/// <summary>The commit log of a single server, and after it has grown into a cluster, that of the member.</summary>
public sealed class StandaloneLog(CommitLog own) : ICommitLog
{
    private volatile ICommitLog _current = own;

    public long Term => _current.Term;

    public Exception? FailureCause => _current.FailureCause;

    public Task Failed => _current.Failed;

    public string? NoSpaceReason => _current.NoSpaceReason;

    public bool MayUseReserve(IMessage request) => _current.MayUseReserve(request);

    public bool IsLeading => _current.IsLeading;

    /// <summary>Closes the server's own log. Until <see cref="ContinueAs"/>, writes are rejected as between two terms.</summary>
    public void CloseOwn()
    {
        own.EndTerm();
        own.Dispose();
    }

    public void ContinueAs(ICommitLog replicated) => _current = replicated;

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => _current.ConfirmLeadership(cancellationToken);

    public Task<AppendOutcome> Append(CommitBatch batch) => _current.Append(batch);

    public Task Compact(long revision, Caller caller) => _current.Compact(revision, caller);

    public Task Administer(LogRecord record, Caller caller) => _current.Administer(record, caller);

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null) => _current.ChangeAuth(evaluate, origin);

    public Task Fence(WriteOrigin origin) => _current.Fence(origin);

    public bool IsPipelined => _current.IsPipelined;

    public bool IsFenced(WriteOrigin origin) => _current.IsFenced(origin);
}
