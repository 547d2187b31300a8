using Granary.Mvcc.Auth;
using Granary.Replication.Commits;
using Granary.Storage.Replicas.Records;

namespace Granary.Server.Tests.Pipeline;

/// <summary>A store's log, in which a test can delay or fail each operation. The wait ignores all tokens, as a disk does.</summary>
internal sealed class ScriptedCommitLog(ICommitLog real) : ICommitLog
{
    /// <summary>Runs before each record and each confirmation of leadership.</summary>
    public Func<Task> Before { get; set; } = static () => Task.CompletedTask;

    public long Term => real.Term;

    public Exception? FailureCause => real.FailureCause;

    public Task Failed => real.Failed;

    public string? NoSpaceReason => real.NoSpaceReason;

    public bool IsLeading => real.IsLeading;

    public async ValueTask ConfirmLeadership(CancellationToken cancellationToken)
    {
        await Before();
        await real.ConfirmLeadership(cancellationToken);
    }

    public async Task<AppendOutcome> Append(CommitBatch batch)
    {
        await Before();
        return await real.Append(batch);
    }

    public Task Compact(long revision, Caller caller) => Run(() => real.Compact(revision, caller));

    public Task Administer(LogRecord record, Caller caller) => Run(() => real.Administer(record, caller));

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null) =>
        Run(() => real.ChangeAuth(evaluate, origin));

    public Task Fence(WriteOrigin origin) => Run(() => real.Fence(origin));

    public bool IsFenced(WriteOrigin origin) => real.IsFenced(origin);

    private async Task Run(Func<Task> operation)
    {
        await Before();
        await operation();
    }
}
