using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Commits;

/// <summary>
/// A record that waits to be sequenced and then flushed. <see cref="Commit"/> or <see cref="Fail"/> completes its caller's task.
/// </summary>
internal abstract class PendingRecord
{
    public LogRecord? Record { get; set; }

    public RecordIndex Index { get; set; }

    /// <summary>The origins to log with the record; null if it has none.</summary>
    public abstract IReadOnlyList<LoggedOrigin>? Origins { get; }

    public abstract void Commit();

    public abstract void Fail(Exception exception);
}

/// <summary>A batch of writes that a grain has evaluated.</summary>
internal sealed class PendingBatch(CommitBatch batch) : PendingRecord
{
    public CommitBatch Batch => batch;

    public override IReadOnlyList<LoggedOrigin>? Origins => batch.Evaluation.Origins;

    public TaskCompletionSource<AppendOutcome> Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // A conflict is also reported only now, so that the retry is evaluated on a state that has the record with which it conflicted.
    public override void Commit() => Completion.TrySetResult(Record is null ? AppendOutcome.Conflict : AppendOutcome.Committed);

    public override void Fail(Exception exception) => Completion.TrySetException(exception);
}

/// <summary>
/// A record that changes no key. Its outcome may depend on earlier records of the same group, which are not yet durable, so even a
/// rejection is reported only after the group's flush.
/// </summary>
internal abstract class PendingSystemRecord(WriteOrigin? origin) : PendingRecord
{
    private EtcdException? _refused;

    public WriteOrigin? Origin => origin;

    public override IReadOnlyList<LoggedOrigin>? Origins => origin is null ? null : [new(origin.Process, origin.Sequence, Commits: 0)];

    public TaskCompletionSource Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Refuse(EtcdException exception) => _refused = exception;

    public override void Commit()
    {
        if (_refused is null)
        {
            Completion.TrySetResult();
        }
        else
        {
            Fail(_refused);
        }
    }

    public override void Fail(Exception exception) => Completion.TrySetException(exception);
}

/// <summary>A request to fence a write. It adds nothing to the log.</summary>
internal sealed class PendingFence(WriteOrigin origin) : PendingSystemRecord(origin);

/// <summary>A requested compaction.</summary>
internal sealed class PendingCompaction(long revision, Caller caller) : PendingSystemRecord(caller.Origin)
{
    public Caller Caller => caller;

    public long Revision => revision;
}

/// <summary>An alarm, the URLs of this member, a limit, lease checkpoints or a range change.</summary>
internal sealed class PendingAdminRecord(LogRecord content, Caller caller) : PendingSystemRecord(caller.Origin)
{
    public Caller Caller => caller;

    public LogRecord Content => content;
}

/// <summary>A request that may change users, roles or whether authentication is enabled.</summary>
internal sealed class PendingAuthChange(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin) : PendingSystemRecord(origin)
{
    public AuthRecord? Evaluate(AuthState state)
    {
        try
        {
            return evaluate(state) is { } change ? new AuthRecord(change) : null;
        }
        catch (EtcdException exception)
        {
            Refuse(exception);
            return null;
        }
    }
}
