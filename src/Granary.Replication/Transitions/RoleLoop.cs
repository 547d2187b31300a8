using Granary.Log;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Transitions;

/// <summary>Alternates a cluster member between following and leading, on a thread of its own, for any engine.</summary>
/// <remarks>
/// The invariant is that the replica has one writer at a time: the <see cref="Follower"/> while another member is the leader, and the term's
/// <see cref="CommitLog"/> otherwise. A term becomes visible to requests only after the replica has every record of earlier terms and the record that starts
/// this one. It ends with its pending writes completed or failed, before the member resigns.
/// </remarks>
public sealed partial class RoleLoop : IDisposable
{
    // How long in-flight writes may wait for the engine when the process stops.
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(3);

    private readonly ILogEngine _engine;
    private readonly Replica _replica;
    private readonly Follower _follower;
    private readonly CommitLogOptions _logOptions;
    private readonly ClusterTimes _times;
    private readonly ILoggerFactory _loggers;
    private readonly ClusterLeadership _leadership;
    private readonly LeadershipTransfer _transfer;
    private readonly KnownLeader _known = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Thread? _thread;
    private volatile CommitLog? _leading;
    private volatile Exception? _failure;

    /// <summary>Creates the member as a follower. Its replica accepts records from now on.</summary>
    /// <param name="engine">The cluster's engine.</param>
    /// <param name="replica">This member's replica.</param>
    /// <param name="times">The timing of elections.</param>
    /// <param name="logOptions">The options of the commit log while this member is the leader.</param>
    /// <param name="loggers">Creates the loggers of all components.</param>
    public RoleLoop(IClusterEngine engine, Replica replica, ClusterTimes times, CommitLogOptions logOptions, ILoggerFactory loggers)
    {
        _replica = replica;
        _logOptions = logOptions with { ClusterVersion = () => engine.Members.Version };
        _times = times;
        _loggers = loggers;
        _follower = new Follower(replica, loggers.CreateLogger<Follower>(), _stopping.Token)
        {
            OnApplied = duration => logOptions.Metrics.RecordApply(duration, isSlow: duration > logOptions.SlowThreshold),
        };
        _engine = engine.Attach(replica, _follower, _known);
        _transfer = new LeadershipTransfer(_known, times.RequestTimeout);
        _leadership = new ClusterLeadership(this, _engine, _known, replica, _follower, times);
        Log = new ReplicatedLog(this, replica, logOptions.Capacity);
        _follower.Begin();
    }

    public ICommitLog Log { get; }

    public ILeadership Leadership => _leadership;

    public Follower Follower => _follower;

    /// <inheritdoc cref="ILogEngine.Relay"/>
    public IRecordRelay? Relay => _engine.Relay;

    /// <summary>Whether requests can be served under the current leader.</summary>
    public bool IsServing => _leadership.CanServe(_known.Leader);

    /// <summary>Whether this member is the leader, and rejects writes for a lack of space that another leader would not have.</summary>
    public bool IsOwnDiskFull => _leading is { IsOwnDiskFull: true };

    /// <summary>Called with the reason, before the log fails, if the engine no longer has the record that the replica needs next.</summary>
    public Action<string>? OnOutdated { get; init; }

    internal int Version => _logOptions.ClusterVersion();

    internal ulong MemberId { get; private set; }

    /// <summary>The commit log of this member's term; null while it is not the leader.</summary>
    internal CommitLog? Leading => _leading;

    internal Exception? Failure => _failure;

    internal Task Failed => _failed.Task;

    /// <summary>Starts following, and leading whenever the engine elects this member.</summary>
    public void Start(Candidate candidate)
    {
        MemberId = candidate.MemberId;
        _engine.Start(candidate);
        _thread = new Thread(Run) { IsBackground = true, Name = "granary roles", Priority = ThreadPriority.AboveNormal };
        _thread.Start();
    }

    /// <summary>Transfers leadership gracefully: in-flight writes finish, and the successor need not wait for the leader lease to expire.</summary>
    /// <exception cref="EtcdException">This member is not the leader, or the successor did not take over in time.</exception>
    public Task TransferLeadership(ulong successor, CancellationToken cancellationToken) => _transfer.Run(successor, cancellationToken);

    /// <summary>Stops following or leading. In-flight writes finish, and another member may take over immediately.</summary>
    public void Stop()
    {
        _stopping.Cancel();
        _engine.Dispose();
        _thread?.Join();

        // The worker that delivers the leader's records may still be running.
        _follower.End();
    }

    public void Dispose()
    {
        Stop();
        _known.Dispose();
    }

    [LoggerMessage(1, LogLevel.Critical, "This member can no longer use the log: {Reason}")]
    private static partial void LogFailed(ILogger logger, Exception? exception, string reason);

    private void Run()
    {
        try
        {
            while (!_stopping.IsCancellationRequested)
            {
                using var term = _engine.FollowUntilElected(_stopping.Token);
                try
                {
                    Lead(term);
                }
                catch (LogFailedException) when (term.IsDeposed)
                {
                    // Another member took over before this term had started.
                }

                _follower.Begin();
            }
        }
        catch (Exception) when (_stopping.IsCancellationRequested)
        {
            // The process is stopping, which cancels every wait for the engine.
        }
        catch (ReplicaTooOldException exception) when (OnOutdated is not null)
        {
            OnOutdated(exception.Message);
            Fail(exception);
        }
        catch (Exception exception)
        {
            // Only an unexpected exception needs its stack trace.
            LogFailed(_loggers.CreateLogger<RoleLoop>(), exception is EngineFailedException ? null : exception, exception.Message);
            Fail(exception);
        }
    }

    private void Fail(Exception cause)
    {
        _failure = cause;
        _known.End();
        _failed.TrySetResult();
    }

    private void Lead(ILeaderTerm term)
    {
        // A new leader with a full disk exits, so that another member can take over. None would while it waited for disk space.
        _follower.StopWaitingForSpace();
        term.CatchUp(_stopping.Token);
        _follower.End();
        using var records = term.OpenLog();
        using var whileOpening = _stopping.Token.Register(() => term.CancelAppendsAfter(TimeSpan.Zero));
        var options = _logOptions with { FlushesAtClose = false, Leadership = (term.Number, term.LeaderId, MemberId), Applies = new() };
        using var watchdog = new ApplyWatchdog(term, options.Applies, _replica, _times, _loggers.CreateLogger<RoleLoop>());
        using var log = CommitLog.Open(records, _replica, options, _loggers.CreateLogger<CommitLog>());
        whileOpening.Dispose();

        // However the term ends, an append that waits for the engine must time out eventually.
        using var whileLeading = _stopping.Token.Register(() => term.CancelAppendsAfter(StopTimeout));
        _transfer.BeginTerm();
        _known.End();
        _leading = log;
        _known.Begin(term.Number, term.LeaderId, MemberId, "", isLocal: true);
        _known.NotifyChanged();
        try
        {
            Task<ulong>[] successors = [_transfer.Requested, term.PreferredSuccessor];
            WaitWhileLeading(log, [log.Failed, watchdog.HandedOver, .. successors]);
            term.Successor = Array.Find(successors, static one => one.IsCompletedSuccessfully)?.Result ?? 0;
        }
        catch (OperationCanceledException)
        {
            // The process is stopping.
        }

        _leading = null;
        if (watchdog.HandedOver.IsCompleted)
        {
            // The stall may last, and this member must not report itself as the leader meanwhile.
            _known.End();
        }

        log.EndTerm();
        watchdog.Dispose();
        _known.End();
        if (log.FailureCause is { } failure && !term.IsDeposed)
        {
            throw new EngineFailedException(term.LostReason ?? failure.Message, failure);
        }

        // Resign immediately, because the followers are waiting.
        term.Dispose();
    }

    private void WaitWhileLeading(CommitLog log, Task[] ends)
    {
        // A wait for a task would spin before it blocks.
        var signal = new Signal();
        var ended = Task.WhenAny(ends);
        ended.ContinueWith(
            _ => signal.Notify(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        while (!Array.Exists(ends, static end => end.IsCompleted))
        {
            if (log.IsLeading)
            {
                _known.LastAlive.Mark();
            }

            signal.Wait(_times.HeartbeatInterval, _stopping.Token);
        }
    }
}
