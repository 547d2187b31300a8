using Granary.Log;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Postgres;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Granary.Replication.Roles;

/// <summary>
/// One member's view of the log that a cluster shares. The member alternates between following and leading. Leader-only operations are
/// rejected while it is not the leader.
/// </summary>
public sealed partial class SharedLog : ICommitLog, ILeadership, IReplication, ISnapshotDuty, IDisposable
{
    // How long in-flight writes may wait for the database when the process stops.
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(3);

    // A follower polls again immediately, and gets a response within one heartbeat interval.
    private const int HeartbeatsOfFollower = 50;

    private readonly PostgresDatabase _database;
    private readonly PostgresOptions _options;
    private readonly Replica _replica;
    private readonly Follower _follower;
    private readonly CommitLogOptions _logOptions;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stopping;
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Thread? _thread;
    private Candidate? _candidate;
    private volatile CommitLog? _leading;
    private volatile PostgresRecordLog? _records;
    private BaseSnapshots? _snapshots;

    // Bytes appended in this process's earlier terms.
    private long _appendedBytes;
    private readonly LastTime _read = new();
    private volatile string? _failure;

    private readonly KnownLeader _known = new();
    private readonly Following _following;
    private readonly LeadershipTransfer _handOvers;

    /// <param name="database">The database that holds the log.</param>
    /// <param name="options">Settings.</param>
    /// <param name="replica">This process's replica.</param>
    /// <param name="follower">Applies records to that replica, which has all records that existed when the process started.</param>
    /// <param name="logOptions">The options of the commit log while this process is the leader.</param>
    /// <param name="loggers">Creates the loggers of all components.</param>
    /// <param name="stopping">Canceled when the process stops.</param>
    public SharedLog(
        PostgresDatabase database, PostgresOptions options, Replica replica, Follower follower, CommitLogOptions logOptions, ILoggerFactory loggers, CancellationTokenSource stopping)
    {
        _database = database;
        _options = options;
        _replica = replica;
        _follower = follower;
        _logOptions = logOptions;
        _loggers = loggers;
        _logger = loggers.CreateLogger<SharedLog>();
        _stopping = stopping;
        _following = new Following(database, replica, follower, _known, options.HeartbeatInterval);
        _handOvers = new LeadershipTransfer(_known, options.RequestTimeout);
    }

    public long Term => _replica.State.Term;

    public string? Failure => _failure;

    public Task Failed => _failed.Task;

    public string? Shortage => _leading?.Shortage ?? (_logOptions.Room?.Invoke() ?? DiskCapacity.Writes).Shortage();

    public bool IsLeading => _leading?.IsLeading is true;

    public ulong MemberId => _candidate?.MemberId ?? 0;

    public bool IsLearner => _following.IsLearner && !Leader.IsOwn;

    public Leader Leader => _known.Leader;

    public bool IsLeaderAlive => Leader.IsOwn ? IsLeading : _known.LastHeartbeat.IsWithin(_options.LeaseTime / 2);

    public long AppliedIndex => _follower.AppliedIndex;

    /// <summary>Whether requests can be served: a leader is sending heartbeats, and this process has all records from before that leader's term.</summary>
    public bool IsServing => IsServed(Leader);

    /// <summary>Starts following, and takes over whenever leadership is vacant.</summary>
    public void Begin(Candidate candidate)
    {
        _candidate = candidate;
        _thread = new Thread(Run) { IsBackground = true, Name = "granary shared log", Priority = ThreadPriority.AboveNormal };
        _thread.Start();
        _snapshots = new BaseSnapshots(_database, _replica, this, _options, _loggers.CreateLogger<BaseSnapshots>());
    }

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => Leading.ConfirmLeadership(cancellationToken);

    public Task<AppendOutcome> Append(CommitBatch batch) => Leading.Append(batch);

    public Task Compact(long revision, Caller caller) => Leading.Compact(revision, caller);

    public Task SetAlarm(AlarmRecord alarm, Caller caller) => Leading.SetAlarm(alarm, caller);

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate) => Leading.ChangeAuth(evaluate);

    public Task SetPeerUrls(PeerUrlsRecord peerUrls, Caller caller) => Leading.SetPeerUrls(peerUrls, caller);

    /// <summary>
    /// Transfers leadership gracefully: in-flight writes finish, and the successor need not wait for the leader lease to expire.
    /// </summary>
    /// <exception cref="EtcdException">This process is not the leader, or the successor did not take over in time.</exception>
    public Task TransferLeadership(ulong successor, CancellationToken cancellationToken) => _handOvers.Run(successor, cancellationToken);

    public ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken) => Leader is var leader && IsServed(leader) ? new(leader) : AwaitReachable(cancellationToken);

    public void ReportUnreachable(Leader leader)
    {
        if (ReferenceEquals(leader, Leader) && !leader.IsOwn)
        {
            _known.LastHeartbeat.Forget();
        }
    }

    public Task Changed(Leader seen, CancellationToken cancellationToken) => _known.Changed(seen, cancellationToken);

    public ValueTask WaitForApplied(long index, CancellationToken cancellationToken) =>
        new(_follower.Reached(state => state.AppliedIndex >= index, cancellationToken));

    public ValueTask WaitForRevision(long revision, CancellationToken cancellationToken) =>
        new(_follower.Reached(state => state.Revision >= revision, cancellationToken));

    public async ValueTask<byte[][]?> Read(long term, long after, CancellationToken cancellationToken)
    {
        if (Leader is not { IsOwn: true } leader || leader.Term != term || _records is not { } records)
        {
            return null;
        }

        _read.Note();
        var newer = await records.Tail.Read(after, _options.HeartbeatInterval, cancellationToken);

        // The follower counts an empty response as a heartbeat, which a leader must not send while it cannot confirm its leadership.
        return newer is [] && !records.IsLeading ? null : newer;
    }

    long ISnapshotDuty.SeenBytes => _follower.TakenBytes + Interlocked.Read(ref _appendedBytes) + (_records?.AppendedBytes ?? 0);

    bool ISnapshotDuty.IsFollowed => Leader.IsOwn && _read.IsWithin(HeartbeatsOfFollower * _options.HeartbeatInterval);

    public bool Take(Leader leader, long first, byte[][]? records) => _following.Take(leader, first, records);

    /// <summary>Stops following or leading. In-flight writes finish, and another member may take over immediately.</summary>
    public void Stop()
    {
        _stopping.Cancel();
        Interlocked.Exchange(ref _snapshots, null)?.Dispose();
        _thread?.Join();

        // The worker that delivers the leader's records may still be running.
        _follower.End();
    }

    public void Dispose()
    {
        Stop();
        _known.Dispose();
    }

    private CommitLog Leading => _leading ?? throw new EtcdException(EtcdError.LeaderChanged);

    private bool IsServed(Leader leader) => leader.IsOwn || (leader.Term > 0 && _replica.State.LeaderId == leader.Id && IsLeaderAlive);

    private async ValueTask<Leader> AwaitReachable(CancellationToken cancellationToken)
    {
        var start = BootClock.Instance.GetTimestamp();
        while (true)
        {
            var changed = _known.NextChange;
            var leader = Leader;
            if (IsServed(leader))
            {
                return leader;
            }

            EtcdException.ThrowIf(_failure is null ? null : EtcdError.Stopped);
            var left = _options.RequestTimeout - BootClock.Instance.GetElapsedTime(start);
            EtcdException.ThrowIf(left <= TimeSpan.Zero ? EtcdError.Timeout : null);
            await changed.WaitAsync(left, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    private void Run()
    {
        try
        {
            while (!_stopping.IsCancellationRequested)
            {
                using var leadership = PostgresLeadership.Acquire(
                    _database, _options, _candidate!, BootClock.Instance, Follow, _loggers.CreateLogger<PostgresLeadership>(), _stopping.Token);
                try
                {
                    Lead(leadership);
                }
                catch (LogFailedException) when (leadership.IsDeposed)
                {
                    // Another member took over before this term had started.
                }

                _follower.Begin();
            }
        }
        catch (Exception) when (_stopping.IsCancellationRequested)
        {
            // The process is stopping, which cancels every wait for the database.
        }
        catch (Exception exception)
        {
            _failure = exception is NpgsqlException ? _database.Refusal(exception) : exception.Message;

            // Only an unexpected exception needs its stack trace.
            Log.Failed(_logger, exception is NpgsqlException or PostgresUnusableException ? null : exception, _failure);
            _following.EndTerm();
            _failed.TrySetResult();
        }
    }

    private void Follow(PostgresSession session, LeadershipRow row) => _following.Look(session, row, _candidate!);

    private void Lead(PostgresLeadership leadership)
    {
        // A new leader with a full disk exits, so that another member can take over. None would while it waited for disk space.
        _replica.WhenFull = null;

        // Read the records that the previous leader has appended since the last poll.
        _database.WhenReachable(
            session =>
            {
                PostgresStart.Read(session, _database, _follower, _ => leadership.LastIndex);
                return true;
            },
            _logger,
            _stopping.Token);
        _follower.End();
        using var records = new PostgresRecordLog(_database, leadership, SegmentBytes, _loggers.CreateLogger<PostgresRecordLog>());
        using var isOpening = _stopping.Token.UnsafeRegister(static records => ((PostgresRecordLog)records!).CancelAfter(TimeSpan.Zero), records);
        using var log = CommitLog.Open(
            records,
            _replica,
            _logOptions with { FlushesAtClose = false, Leadership = (leadership.Term, (ulong)leadership.LeaderId, _candidate!.MemberId) },
            _loggers.CreateLogger<CommitLog>());
        isOpening.Dispose();

        // However the term ends, an append that waits for the database must time out eventually.
        using var isStopping = _stopping.Token.UnsafeRegister(static records => ((PostgresRecordLog)records!).CancelAfter(StopTimeout), records);
        BeginTerm(leadership, records, log);
        try
        {
            Task.WaitAny([log.Failed, _handOvers.Asked], _stopping.Token);
            leadership.Successor = _handOvers.Asked.IsCompletedSuccessfully ? _handOvers.Asked.Result : 0;
        }
        catch (OperationCanceledException)
        {
            // The process is stopping.
        }

        _leading = null;
        _records = null;
        Interlocked.Add(ref _appendedBytes, records.AppendedBytes);
        log.Finish();
        _following.EndTerm();
        if (log.Failure is { } failure && !leadership.IsDeposed)
        {
            throw new PostgresUnusableException(leadership.LostReason ?? failure);
        }

        // Resign immediately, because the followers are waiting.
        leadership.Dispose();
    }

    // The log retains about two snapshot intervals, which then fill half of the segments.
    private long SegmentBytes() => _options.SnapshotIntervalBytes(_replica.Store.SizeBytes) / 2;

    private void BeginTerm(PostgresLeadership leadership, PostgresRecordLog records, CommitLog log)
    {
        _handOvers.BeginTerm();
        _following.EndTerm();
        _records = records;
        _leading = log;
        _following.BeginOwnTerm(leadership, _candidate!.MemberId);
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Critical, "This member can no longer use the log: {Reason}")]
        public static partial void Failed(ILogger logger, Exception? exception, string reason);
    }
}
