using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>
/// This process's term as the leader. It holds the term in the leadership row and sends heartbeats, each of which extends the leader lease.
/// <c>LeaderLease</c> explains why the lease is safe.
/// </summary>
public sealed partial class PostgresLeadership : IDisposable
{
    /// <summary>The reason when a heartbeat finds no row to update.</summary>
    internal const string ReplacedReason = "another process is the leader, or this member was removed";

    // Shorter than a statement's timeout, so that a statement and a heartbeat that hang together are recognized.
    private static readonly TimeSpan ResponsiveWithin = TimeSpan.FromSeconds(2);

    private readonly LastSeen _acknowledged = new();
    private readonly LastSeen _confirmed = new();
    private readonly PostgresDatabase _database;
    private readonly ClusterTimes _times;
    private readonly TimeProvider _clock;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _lost = new();
    private readonly LeaderLease _lease;
    private readonly LeaderConfirmation _confirmation;
    private readonly TermCheck _check;
    private readonly ManualResetEventSlim _stopping = new();
    private readonly ManualResetEventSlim _isBeatDue = new();
    private readonly Thread _thread;
    private readonly Lock _lock = new();
    private long _publishedIndex;
    private volatile string? _lostReason;
    private volatile bool _isDeposed;
    private bool _hasResigned;

    private PostgresLeadership(PostgresDatabase database, ClusterTimes times, TimeProvider clock, ILogger logger, LeadershipRow row, long sentAt)
    {
        _database = database;
        _times = times;
        _clock = clock;
        _logger = logger;
        Term = row.Term;
        LeaderId = row.LeaderId;
        LastIndex = row.LastIndex;
        _lease = new LeaderLease(times.ElectionTimeout, clock, _lost.Token);
        _check = new TermCheck(database, row, times.HeartbeatInterval);
        _confirmation = new LeaderConfirmation(CheckTerm, _lease, times, _lost.Token);
        _lease.Extend(sentAt);
        _acknowledged.Mark();
        _confirmed.Mark();
        Log.Leads(logger, database.Location, Term, LastIndex);
        _thread = new Thread(Beat) { IsBackground = true, Name = "granary leadership", Priority = ThreadPriority.AboveNormal };
        _thread.Start();
    }

    /// <summary>The term in which this process is the leader.</summary>
    public long Term { get; }

    /// <summary>A unique ID of this leader. Term numbers can repeat after the database loses data.</summary>
    public long LeaderId { get; }

    /// <summary>The index of the last record of the earlier terms.</summary>
    public long LastIndex { get; }

    /// <summary>Canceled when this process learns that it is no longer the leader.</summary>
    public CancellationToken TermEnded => _lost.Token;

    /// <summary>Why leadership was lost, or null.</summary>
    public string? LostReason => _lostReason;

    /// <summary>Whether leadership was lost by being replaced or removed, and not through an error.</summary>
    public bool IsDeposed => _isDeposed;

    /// <summary>The member that should take over when this leader resigns, or 0 for any.</summary>
    public ulong Successor { get; set; }

    /// <summary>Whether the database has acknowledged a heartbeat, an append or a check of this term within the election timeout.</summary>
    /// <remarks>The lease counts from when a heartbeat was sent. Slow commits make it lapse while the leader keeps appending.</remarks>
    public bool IsConfirmed => _confirmed.IsWithin(_times.ElectionTimeout) && _lostReason is null && !Volatile.Read(ref _hasResigned);

    /// <summary>Whether the database has acknowledged a recent heartbeat.</summary>
    internal bool IsDatabaseResponsive => _acknowledged.IsWithin(ResponsiveWithin + _times.HeartbeatInterval);

    /// <summary>Follows the log until leadership is vacant, then starts a new term.</summary>
    /// <param name="database">The database that holds the log.</param>
    /// <param name="times">The timing of elections.</param>
    /// <param name="candidate">This process's identity.</param>
    /// <param name="clock">A clock that keeps running while the machine is suspended.</param>
    /// <param name="follow">Called after each poll with the session and the leadership row, to read the new records.</param>
    /// <param name="logger">Logs changes of leader.</param>
    /// <param name="cancellationToken">A token that cancels the campaign.</param>
    /// <exception cref="EngineFailedException">The database cannot be used.</exception>
    public static PostgresLeadership Acquire(
        PostgresDatabase database,
        ClusterTimes times,
        Candidate candidate,
        TimeProvider clock,
        Action<PostgresSession, LeadershipRow> follow,
        FailoverHints hints,
        ILogger logger,
        CancellationToken cancellationToken)
    {
        var (row, sentAt) = new Campaign(database, times, candidate, clock, follow, hints, logger).Win(cancellationToken);
        return new PostgresLeadership(database, times, clock, logger, row, sentAt);
    }

    /// <summary>Returns once this process is confirmed to have been the leader at some point after the call started.</summary>
    /// <exception cref="EtcdException">Leadership was lost, or could not be confirmed in time.</exception>
    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => _confirmation.Wait(cancellationToken);

    /// <summary>
    /// Records the last published index, which the next heartbeat stores. The first records of a term trigger a heartbeat immediately,
    /// because the followers are waiting for them.
    /// </summary>
    public void MarkPublished(long index)
    {
        _confirmed.Mark();
        if (Interlocked.Exchange(ref _publishedIndex, index) <= LastIndex)
        {
            _isBeatDue.Set();
        }
    }

    /// <summary>Records that this leader was replaced or removed.</summary>
    public void Depose(string reason)
    {
        _isDeposed = true;
        Lose(reason);
    }

    /// <summary>Records that this process is no longer the leader.</summary>
    public void Lose(string reason)
    {
        lock (_lock)
        {
            if (_lostReason is not null)
            {
                return;
            }

            _lostReason = reason;
        }

        _lost.Cancel();
        Log.LeadershipLost(_logger, Term, reason);
    }

    /// <summary>Resigns, so that the followers need not wait for the lease to expire.</summary>
    public void Resign()
    {
        if (Interlocked.Exchange(ref _hasResigned, true))
        {
            return;
        }

        _stopping.Set();
        _thread.Join();
        _lease.End();
        if (_lostReason is null && IsDatabaseResponsive)
        {
            try
            {
                using var session = _database.Connect();
                session.Sql(
                    $"UPDATE {_database.Leadership} SET is_released = true, successor = $3, shown_index = greatest(shown_index, $4), beats = beats + 1 WHERE term = $1 AND leader_id = $2",
                    [Term, LeaderId, (long)Successor, Interlocked.Read(ref _publishedIndex)]).Execute();
            }
            catch (Exception exception) when (PostgresErrors.IsTransient(exception) || exception is NpgsqlException or EngineFailedException)
            {
                // The followers wait for the election timeout instead.
            }
        }
    }

    public void Dispose()
    {
        Resign();
        _check.Dispose();
        _lost.Dispose();
        _stopping.Dispose();
        _isBeatDue.Dispose();
    }

    /// <summary>Updates the row if this process is still the leader and a member, and no row otherwise.</summary>
    internal PostgresStatement Heartbeat(PostgresSession session)
    {
        var sql = $"UPDATE {_database.Leadership} SET beats = beats + 1, shown_index = greatest(shown_index, $3) WHERE term = $1 AND leader_id = $2 AND {_database.HasMember(_database.Leadership)}";
        return session.Sql(sql, [Term, LeaderId, Interlocked.Read(ref _publishedIndex)]) with { IsFrequent = true };
    }

    private async Task<bool> CheckTerm(CancellationToken cancellationToken)
    {
        var isCurrent = await _check.Run(cancellationToken);
        if (isCurrent)
        {
            _confirmed.Mark();
        }

        return isCurrent;
    }

    private void Beat()
    {
        PostgresSession? session = null;
        var retries = new RetryLog(_database.Location, _logger);
        var isCutOff = false;
        while (!_stopping.IsSet && _lostReason is null)
        {
            try
            {
                session ??= _database.Connect();
                var sentAt = _clock.GetTimestamp();
                _isBeatDue.Reset();
                if (Heartbeat(session).ExecuteDurably() == 0)
                {
                    Depose(ReplacedReason);
                    break;
                }

                _lease.Extend(sentAt);
                _acknowledged.Mark();
                _confirmed.Mark();
                if (isCutOff)
                {
                    isCutOff = false;
                    Log.Reached(_logger, _database.Location);
                }
            }
            catch (Exception exception) when (PostgresErrors.IsTransient(exception))
            {
                session?.Dispose();
                (session, isCutOff) = (null, true);
                retries.Failed(PostgresErrors.Describe(exception));
            }
            catch (Exception exception)
            {
                Lose(exception is NpgsqlException ? _database.Refusal(exception) : exception.Message);
                break;
            }

            WaitHandle.WaitAny([_stopping.WaitHandle, _isBeatDue.WaitHandle], _times.HeartbeatInterval);
        }

        session?.Dispose();
    }

    private static partial class Log
    {
        [LoggerMessage(20, LogLevel.Information, "Became the leader of {Place} in term {Term}, after record {LastIndex}.")]
        public static partial void Leads(ILogger logger, string place, long term, long lastIndex);

        [LoggerMessage(23, LogLevel.Information, "Reconnected to {Place}; this member is still the leader.")]
        public static partial void Reached(ILogger logger, string place);

        [LoggerMessage(24, LogLevel.Error, "Lost leadership in term {Term}: {Reason}")]
        public static partial void LeadershipLost(ILogger logger, long term, string reason);
    }
}
