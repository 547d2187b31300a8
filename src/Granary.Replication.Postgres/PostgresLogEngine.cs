using Granary.Log;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>
/// One member's use of the log in the database. Elections go through the leadership row, and records through the log table. The leader also relays its newest
/// records from memory, which saves its followers a poll.
/// </summary>
internal sealed class PostgresLogEngine(
    PostgresDatabase database, PostgresOptions options, ClusterTimes times, Replica replica, Follower follower, KnownLeader known, ILoggerFactory loggers)
    : ILogEngine, IRecordRelay, ISnapshotTrigger
{
    // A follower polls again immediately, and gets a response within one heartbeat interval.
    private const int HeartbeatsOfFollower = 50;

    private readonly Following _following = new(database, replica, follower, known, times.HeartbeatInterval);
    private readonly LastSeen _relayed = new();
    private readonly FailoverHints _hints = new(times);
    private Candidate? _candidate;
    private BaseSnapshots? _snapshots;

    // The log of this member's term; null while it is not the leader.
    private volatile PostgresRecordLog? _records;

    // Bytes appended in this process's earlier terms.
    private long _appendedBytes;

    public bool IsLearner => _following.IsLearner;

    public IRecordRelay Relay => this;

    public long AppliedIndex => follower.AppliedIndex;

    public long SeenBytes => follower.TakenBytes + Interlocked.Read(ref _appendedBytes) + (_records?.AppendedBytes ?? 0);

    public bool IsFollowed => known.Leader.IsLocal && _relayed.IsWithin(HeartbeatsOfFollower * times.HeartbeatInterval);

    public ulong MemberId => _candidate!.MemberId;

    public void Start(Candidate candidate)
    {
        _candidate = candidate;
        _snapshots = new BaseSnapshots(database, replica, this, options, loggers.CreateLogger<BaseSnapshots>());
    }

    public ILeaderTerm FollowUntilElected(CancellationToken cancellationToken)
    {
        try
        {
            return new Term(this, PostgresLeadership.Acquire(
                database, times, _candidate!, BootClock.Instance, (session, row) => _following.Poll(session, row, _candidate!), _hints,
                loggers.CreateLogger<PostgresLeadership>(), cancellationToken));
        }
        catch (NpgsqlException exception)
        {
            throw new EngineFailedException(database.Refusal(exception), exception);
        }
    }

    public void Dispose() => Interlocked.Exchange(ref _snapshots, null)?.Dispose();

    public async ValueTask<byte[][]?> Read(long term, long after, CancellationToken cancellationToken)
    {
        _relayed.Mark();
        if (known.Leader is not { IsLocal: true } leader || leader.Term != term || _records is not { } records)
        {
            return null;
        }

        // The end of the term ends the wait, so that the follower looks for the next leader immediately.
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, leader.TermEnded);
        var newer = await records.Tail.Read(after, times.HeartbeatInterval, waiting.Token);

        // The follower counts an empty response as a heartbeat, which a leader must not send while it cannot confirm its leadership.
        return newer is [] && !records.IsLeading ? null : newer;
    }

    public bool Take(Leader leader, long first, byte[][]? records)
    {
        if (!_following.Take(leader, first, records))
        {
            _hints.RecordFailure();
            return false;
        }

        _hints.RecordResponse();
        return true;
    }

    public void ReportUnreachable(Leader leader) => _hints.RecordUnreachable(leader);

    // Reads the records that the previous leader has appended since the last poll.
    private void CatchUp(PostgresLeadership leadership, CancellationToken cancellationToken) => database.WhenReachable(
        session =>
        {
            PostgresStart.Read(session, database, follower, _ => leadership.LastIndex);
            return true;
        },
        loggers.CreateLogger<PostgresEngine>(),
        cancellationToken);

    private PostgresRecordLog OpenLog(PostgresLeadership leadership)
    {
        _following.BeginOwnTerm(leadership.LeaderId);

        // The log retains about two snapshot intervals, which then fill half of the segments.
        return _records = new PostgresRecordLog(database, leadership, () => options.SnapshotIntervalBytes(replica.Store.SizeBytes) / 2, loggers.CreateLogger<PostgresRecordLog>());
    }

    private bool HasSuccessor()
    {
        try
        {
            using var session = database.Connect();
            return _relayed.IsWithin(times.ElectionTimeout)
                && PostgresMembers.Read(session, database).Any(one => one.Id != MemberId && one is { IsLearner: false, Silo.Length: > 0 });
        }
        catch (Exception exception) when (PostgresErrors.IsTransient(exception) || exception is NpgsqlException or EngineFailedException)
        {
            // Without the database the heartbeats stop too.
            return false;
        }
    }

    private void EndTerm()
    {
        if (_records is { } records)
        {
            _records = null;
            Interlocked.Add(ref _appendedBytes, records.AppendedBytes);

            // This member was the leader that has just stopped serving.
            _hints.RecordResponse();
            _hints.RecordFailure();
        }
    }

    private sealed class Term(PostgresLogEngine engine, PostgresLeadership leadership) : ILeaderTerm
    {
        private PostgresRecordLog? _records;

        public long Number => leadership.Term;

        public ulong LeaderId => (ulong)leadership.LeaderId;

        public bool IsDeposed => leadership.IsDeposed;

        public string? LostReason => leadership.LostReason;

        public ulong Successor
        {
            get => leadership.Successor;
            set => leadership.Successor = value;
        }

        // All members flush to the same database, so none would serve better.
        public Task<ulong> PreferredSuccessor { get; } = new TaskCompletionSource<ulong>().Task;

        public void CatchUp(CancellationToken cancellationToken) => engine.CatchUp(leadership, cancellationToken);

        public IRecordLog OpenLog() => _records = engine.OpenLog(leadership);

        public void CancelAppendsAfter(TimeSpan time) => _records!.CancelAfter(time);

        public bool TryHandOver()
        {
            if (LostReason is null && engine.HasSuccessor())
            {
                leadership.Resign();
                leadership.Depose("its store accepts no writes");
            }

            return LostReason is not null;
        }

        public void Dispose()
        {
            engine.EndTerm();
            leadership.Dispose();
        }
    }
}
