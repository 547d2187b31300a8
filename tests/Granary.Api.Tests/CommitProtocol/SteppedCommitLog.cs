using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Drives a member's real <see cref="GroupCommit"/> in steps, in place of the thread of <see cref="CommitLog"/>.</summary>
internal sealed class SteppedCommitLog(Scheduler scheduler, Replica replica, PreemptedStore store, Scenario scenario) : ICommitLog
{
    private static readonly CommitLogOptions Options = new() { InitialClusterId = 1, InitialRanges = Workload.Ranges };

    private List<PendingRecord> _waiting = [];
    private GroupCommit? _groups;

    /// <summary>The term in which this member believes that it is the leader, or null.</summary>
    public ScriptedTerm? Leading { get; private set; }

    public long Term => replica.State.Term;

    public Exception? FailureCause => null;

    public Task Failed => throw new NotSupportedException();

    public string? NoSpaceReason => null;

    public bool IsLeading => Leading is not null;

    public void Open(ScriptedTerm term)
    {
        var options = Options with
        {
            Leadership = (term.Number, LeaderId: (ulong)term.Number, term.Leader.Id),
            MaxFences = scenario.MaxFences,
            Time = scheduler.Time,
        };
        var flush = new ReplicaFlush(term, replica, long.MaxValue, NullLogger.Instance);
        var capacity = new LogCapacity(term, flush, disk: null, NullLogger.Instance);
        Leading = term;
        _groups = new GroupCommit(term, replica, flush, capacity, options, NullLogger.Instance);
    }

    /// <summary>Fails all pending records, as the log does when it has lost leadership.</summary>
    public void Close()
    {
        _groups!.Abandon().ForEach(static pending => pending.Fail(new EtcdException(EtcdError.Timeout, outcomeUnknown: true)));
        _waiting.ForEach(static pending => pending.Fail(new EtcdException(EtcdError.LeaderChanged)));
        _waiting.Clear();
        _groups = null;
        Leading = null;
    }

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        Leading?.ConfirmLeadership(cancellationToken) ?? throw new EtcdException(EtcdError.LeaderChanged);

    public Task<AppendOutcome> Append(CommitBatch batch) => Add(new PendingBatch(batch)).Completion.Task;

    public Task Compact(long revision, Caller caller) => Add(new PendingCompaction(revision, caller)).Completion.Task;

    public Task Administer(LogRecord record, Caller caller) => Add(new PendingAdminRecord(record, caller)).Completion.Task;

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null) => throw new NotSupportedException();

    public Task Fence(WriteOrigin origin) => Add(new PendingFence(origin)).Completion.Task;

    public bool IsFenced(WriteOrigin origin) => _groups?.IsFenced(origin) is true;

    private T Add<T>(T pending)
        where T : PendingRecord
    {
        if (_groups is null)
        {
            pending.Fail(new EtcdException(EtcdError.LeaderChanged));
        }
        else
        {
            _waiting.Add(pending);
            scheduler.Add(StartGroup);
        }

        return pending;
    }

    private void StartGroup()
    {
        if (_groups is null || _waiting.Count == 0 || !(_groups.IsIdle || scenario.IsPipelined))
        {
            return;
        }

        var group = _waiting;
        _waiting = [];
        scheduler.Trace?.Add($"term {Term} sequences {string.Join(", ", group.Select(static pending => pending.GetType().Name))}");
        if (_groups.Start(group) is { IsCompleted: false } durable)
        {
            durable.GetAwaiter().OnCompleted(CompleteGroups);
        }

        CompleteGroups();
    }

    private void CompleteGroups()
    {
        store.RunPreemptibly(() => _groups?.Complete(retry: static _ => false));
        if (_waiting.Count > 0)
        {
            scheduler.Add(StartGroup);
        }
    }
}
