using Granary.Model;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Grains.Tests.Cluster;

/// <summary>
/// A commit log that applies each batch to in-memory replicas. It detects no conflicts, and renumbers the batches.
/// A follower's log has no replicas and rejects writes, so a grain that is placed on the follower fails its test.
/// </summary>
internal sealed class InMemoryLog(params Replica[] replicas) : ICommitLog
{
    private readonly AppliedLog[] _logs = [.. replicas.Select(static replica => new AppliedLog(replica))];
    private readonly TaskCompletionSource _stalled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _applying = new();
    private volatile TaskCompletionSource? _resumed;
    private int _appends;

    public long Term => AppliedLog.Founding.Term;

    public Exception? FailureCause => null;

    public Task Failed { get; } = new TaskCompletionSource().Task;

    public string? NoSpaceReason => null;

    public bool IsLeading => _logs.Length > 0;

    public bool IsPipelined { get; set; }

    /// <summary>The number of batches that were passed to the log.</summary>
    public int Appends => Volatile.Read(ref _appends);

    /// <summary>Completes when a batch is waiting for <see cref="Resume"/>.</summary>
    public Task Stalled => _stalled.Task;

    /// <summary>Makes appends wait until <see cref="Resume"/>, as a slow disk would.</summary>
    public void Stall() => _resumed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    public void Resume() => _resumed?.TrySetResult();

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        IsLeading ? default : throw new EtcdException(EtcdError.LeaderChanged);

    public async Task<AppendOutcome> Append(CommitBatch batch)
    {
        await ConfirmLeadership(CancellationToken.None);
        Interlocked.Increment(ref _appends);
        await WaitWhileStalled();
        lock (_applying)
        {
            batch.Evaluation.MoveTo(replicas[0].State.Revision + 1);
            Array.ForEach(_logs, log => log.Apply(batch.Evaluation));
        }

        return AppendOutcome.Committed;
    }

    /// <summary>Waits as an append does, but keeps the history.</summary>
    public Task Compact(long revision, Caller caller) => WaitWhileStalled();

    public Task Administer(LogRecord record, Caller caller)
    {
        lock (_applying)
        {
            Array.ForEach(_logs, log => log.Apply(record));
        }

        return Task.CompletedTask;
    }

    public Task Fence(WriteOrigin origin) => throw new NotSupportedException();

    public bool IsFenced(WriteOrigin origin) => false;

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null) => throw new NotSupportedException();

    private async Task WaitWhileStalled()
    {
        if (_resumed is { } resumed)
        {
            _stalled.TrySetResult();
            await resumed.Task;
        }
    }
}
