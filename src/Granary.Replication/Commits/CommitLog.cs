using Google.Protobuf;
using Granary.Log;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Commits;

/// <summary>
/// Orders, persists and applies writes. One thread takes all pending records, assigns their indexes and revisions, flushes them together,
/// applies them to the replica and responds. Nothing is acknowledged or visible before it is durable.
/// </summary>
/// <remarks>
/// <para>This is the middle of the write path, which keeps four invariants:</para>
/// <list type="number">
/// <item>Nothing is acknowledged or visible before it is durable, not even an error that depends on an earlier write.</item>
/// <item>A write has the outcome that it would have had if it had been evaluated at its position in the log.</item>
/// <item>A write takes effect at most once, however often its member sends it.</item>
/// <item>No follower publishes a record before the leader does.</item>
/// </list>
/// <para>A put passes these stages, each on the thread that is named:</para>
/// <list type="number">
/// <item>
/// Route (the caller's). <c>KvService</c> validates the request, and <c>Keyspace</c> describes it as a <c>LeaderWrite</c>. In a cluster,
/// <c>ExactlyOnceWrites</c> gives it an origin. <c>GrainRouter</c> finds its range: the leader calls the range's <c>LocalRangeWriter</c>
/// directly, and a follower calls the leader's <c>KeyRangeGrain</c>, which does the same.
/// </item>
/// <item>Queue (the caller's). It waits in the range's <c>WriteQueue</c>. If it is canceled there, it is never written.</item>
/// <item>
/// Evaluate (the grain's). <c>BatchPipeline</c> takes the queued writes as a batch. <c>BatchCommitter</c> evaluates them on a view of the
/// replica, keeps the responses, and passes the effects to <see cref="Append"/>. Ranges do this concurrently.
/// </item>
/// <item>
/// Sequence (the log's). <see cref="Sequencer"/> assigns the revisions. It rejects a batch whose view is outdated in a way that matters,
/// and that batch returns to stage 3.
/// </item>
/// <item>
/// Flush (the log's). <see cref="GroupCommit"/> writes all accepted batches to the <see cref="IRecordLog"/>, and waits for one flush: of a
/// segment file, of a Raft majority, or of PostgreSQL.
/// </item>
/// <item>Publish (the log's). The replica applies the group, and readers and watchers see it. Only now may followers apply it.</item>
/// <item>
/// Respond (the grain's, then the caller's). On a follower, <c>LeaderWrites</c> first waits until the local replica has the revision. If
/// the response is lost, <c>ExactlyOnceWrites</c> looks for the origin in that replica, and rebuilds the response or returns to stage 1.
/// </item>
/// </list>
/// <para>
/// etcd logs requests, and evaluates them as it applies them. That needs no conflict checks, but one thread on every member then evaluates
/// every request. This log holds effects, so only the leader evaluates, and a write that changes nothing needs no flush.
/// </para>
/// </remarks>
public sealed partial class CommitLog : ICommitLog, IDisposable
{
    // How often to check for disk space during a shortage.
    private static readonly TimeSpan NoSpaceCheckInterval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan FullStoreRetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly IRecordLog _records;
    private readonly Replica _replica;
    private readonly ILogger _logger;
    private readonly Thread _thread;
    private readonly LogCapacity _space;
    private readonly GroupCommit _groups;
    private readonly CancellationTokenRegistration _ownLoss;
    private readonly WaitingRecords _waiting;
    private readonly CommitLogMetrics _metrics;
    private readonly ApplyProgress _applies;
    private readonly ReplicaFlush _replicaFlush;
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TimeProvider _time;
    private readonly bool _flushesAtClose;
    private volatile Exception? _failure;
    private bool _isClosed;

    private CommitLog(IRecordLog records, Replica replica, CommitLogOptions options, ILogger logger)
    {
        _records = records;
        _replica = replica;
        _logger = logger;
        _metrics = options.Metrics;
        _applies = options.Applies;
        _time = options.Time;
        _waiting = new WaitingRecords(_metrics);
        _replicaFlush = new ReplicaFlush(records, replica, options.MaxReplayBytes, logger);
        _space = new LogCapacity(records, _replicaFlush, options.Capacity, logger) { FreeBytes = options.ReserveBytes };
        _groups = new GroupCommit(records, replica, _replicaFlush, _space, options, logger);
        _flushesAtClose = options.FlushesAtClose;
        _thread = new Thread(Run) { IsBackground = true, Name = "granary commit log" };
        _thread.Start();
        _ownLoss = records.TermEnded.UnsafeRegister(static log => ((CommitLog)log!)._waiting.Wake(), this);
    }

    public long Term => _replica.State.Term;

    public string? Failure => _failure?.Message;

    public Exception? FailureCause => _failure;

    public Task Failed => _failed.Task;

    public bool IsLeading => _failure is null && _records.IsLeading;

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => _records.ConfirmLeadership(cancellationToken);

    public bool IsPipelined => _groups.PipelineInterval is not null;

    public string? NoSpaceReason => _space.NoSpaceReason;

    public bool MayUseReserve(IMessage request) => _space.MayUseReserve(request);

    /// <inheritdoc cref="LogCapacity.IsOwnDiskFull"/>
    public bool IsOwnDiskFull => _space.IsOwnDiskFull;

    /// <summary>Takes over a log whose records have all been applied to the replica, and starts a new term in it.</summary>
    /// <exception cref="LogFullException">There is no disk space for the record that starts the term.</exception>
    /// <exception cref="LogFailedException">That record could not be made durable.</exception>
    /// <exception cref="StoreFullException">The store has no disk space for that record.</exception>
    public static CommitLog Open(IRecordLog records, Replica replica, CommitLogOptions options, ILogger logger) =>
        new(records, replica, options, logger);

    public Task<AppendOutcome> Append(CommitBatch batch)
    {
        var pending = new PendingBatch(batch);
        _waiting.Add(pending);
        return pending.Completion.Task;
    }

    public Task Compact(long revision, Caller caller) => Add(new PendingCompaction(revision, caller));

    public Task Administer(LogRecord record, Caller caller) => Add(new PendingAdminRecord(record, caller));

    public Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null) =>
        Add(new PendingAuthChange(evaluate, origin));

    public Task Fence(WriteOrigin origin) => Add(new PendingFence(origin));

    public bool IsFenced(WriteOrigin origin) => _groups.IsFenced(origin);

    /// <summary>Waits until the pending records are processed. Later ones are rejected, and may be sent to the next leader.</summary>
    public void EndTerm()
    {
        _waiting.Stop(EtcdError.LeaderChanged);
        _thread.Join();
    }

    /// <summary>
    /// Processes the pending records, flushes the replica if so configured, and closes the log. The flush leaves nothing to replay.
    /// </summary>
    public void Close()
    {
        if (Interlocked.Exchange(ref _isClosed, true))
        {
            return;
        }

        _waiting.Stop(EtcdError.Stopped);
        _thread.Join();
        if (_flushesAtClose)
        {
            _replicaFlush.Wait();
        }

        if (_failure is null)
        {
            if (_flushesAtClose)
            {
                _replicaFlush.Run();
            }

            _records.Close();
        }
    }

    public void Dispose()
    {
        _ownLoss.Dispose();
        Close();
        _records.Dispose();
    }

    private bool CanCleanUpBulkDeletion => _failure is null && _replica.CanCleanUpBulkDeletion;

    private bool IsLost => _records.TermEnded.IsCancellationRequested && _failure is null;

    private Task Add(PendingSystemRecord pending)
    {
        _waiting.Add(pending);
        return pending.Completion.Task;
    }

    // How long the log's thread waits when there is nothing to write.
    private TimeSpan WaitTimeout()
    {
        if (CanCleanUpBulkDeletion)
        {
            return TimeSpan.Zero;
        }

        return _space.NeedsPolling ? NoSpaceCheckInterval : Timeout.InfiniteTimeSpan;
    }

    private List<PendingRecord>? TakeGroup()
    {
        var delay = _groups.StartDelay;
        if (delay == TimeSpan.Zero)
        {
            return _waiting.Take(WaitTimeout());
        }

        _waiting.Pause(CanCleanUpBulkDeletion ? TimeSpan.Zero : delay);
        return null;
    }

    private void Run()
    {
        FullStoreRetry retry = WaitForSpace;
        var polled = _time.GetTimestamp();
        while (!_groups.IsIdle || !_waiting.IsFinished)
        {
            try
            {
                if (IsLost)
                {
                    throw new InvalidOperationException("Leadership was lost.");
                }

                if (TakeGroup() is { } group && _groups.Start(group) is { IsCompleted: false } durable)
                {
                    durable.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(_waiting.Wake);
                }

                _groups.Complete(retry);

                for (var steps = _replica.BulkDeletionSteps; steps > 0 && CanCleanUpBulkDeletion; steps--)
                {
                    _applies.Begin();
                    _replica.CleanUpBulkDeletion();
                    _replica.Publish(retry);
                    _applies.End();

                    // Like a record, this step is only in memory until the replica is flushed.
                    _replicaFlush.AddBytes(1);
                }

                if (_space.NeedsPolling && _time.GetElapsedTime(polled) >= NoSpaceCheckInterval)
                {
                    polled = _time.GetTimestamp();
                    _space.Poll();
                }
            }
            catch (Exception exception)
            {
                FailPermanently(_groups.Abandon(), exception);
            }
        }
    }

    /// <summary>
    /// Called when a durable record cannot be applied because the disk is full. Writes that arrive in the meantime are rejected, and the
    /// apply is retried repeatedly. The store itself checks for disk space every few seconds.
    /// </summary>
    /// <returns>Whether to retry.</returns>
    private bool WaitForSpace(StoreFullException exception)
    {
        // Each retry counts as a new write. For a full disk, leadership must go to a member with free space and not to any.
        _applies.Begin();
        _space.RecordNoSpace(exception);
        var isRunning = _waiting.WaitFor(FullStoreRetryInterval);
        _waiting.Refuse(isRunning ? EtcdError.NoSpace : EtcdError.Stopped);
        return isRunning;
    }

    private void FailPermanently(List<PendingRecord> group, Exception exception)
    {
        _failure = exception;
        var rejection = _records.TermEnded.IsCancellationRequested ? EtcdError.LeaderChanged : EtcdError.Stopped;
        _waiting.Close(rejection);

        if (_records.TermEnded.IsCancellationRequested)
        {
            if (group.Count > 0)
            {
                Log.LeadershipLost(_logger, group.Count);
            }
        }
        else
        {
            Log.Failed(_logger, exception);
            _replica.StopBulkDeletions(new EtcdException(EtcdError.Stopped));
        }

        foreach (var pending in group)
        {
            pending.Fail(new EtcdException(EtcdError.Timeout, outcomeUnknown: true));
        }

        var unwritten = _waiting.Refuse(rejection);
        _failed.TrySetResult();
        _metrics.FailedRecords.Add(group.Count + unwritten);
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Critical, "The commit log failed; the server cannot accept any more writes.")]
        public static partial void Failed(ILogger logger, Exception exception);

        [LoggerMessage(4, LogLevel.Warning, "Leadership was lost: the outcome of {Count} records is unknown.")]
        public static partial void LeadershipLost(ILogger logger, int count);
    }
}
