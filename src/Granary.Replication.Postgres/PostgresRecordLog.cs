using System.Buffers;
using Granary.Log;
using Granary.Replication.Engines;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres;

/// <summary>
/// The log as a table. A group is one statement, which succeeds only in this leader's term and directly after the last record. So a deposed
/// leader cannot append, even if it has not yet noticed the new term. An unknown outcome of a group is resolved before anything else is done.
/// </summary>
public sealed class PostgresRecordLog : IRecordLog
{
    // PostgreSQL limits a value to 1 GB, and its text form in an error message is twice its size.
    private const int RecordLimitBytes = 256 << 20;

    // Extend the default statement timeout: the first for a large group, the second as the limit for a slow database.
    private const int BytesPerSecond = 4 << 20;
    private const int LongestTimeoutSeconds = 60;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(50);

    private readonly PostgresDatabase _database;
    private readonly PostgresLeadership _leadership;
    private readonly RetryLog _retries;
    private readonly AppendStatement _append;
    private readonly ArrayBufferWriter<byte> _record = new();
    private readonly List<byte[]> _staged = [];

    // Durable records that this process has not published yet, so no other member may publish them either.
    private readonly List<byte[]> _durable = [];
    private readonly CancellationTokenSource _canceled = new();
    private PostgresSession? _session;
    private long _lastIndex;
    private long _appendedBytes;

    /// <param name="database">The database that holds the log.</param>
    /// <param name="leadership">This process's term. All records of earlier terms must have been read.</param>
    /// <param name="segmentBytes">The size after which a segment of the log table is full.</param>
    /// <param name="logger">Logs retries.</param>
    public PostgresRecordLog(PostgresDatabase database, PostgresLeadership leadership, Func<long> segmentBytes, ILogger logger)
    {
        _retries = new RetryLog(database.Location, logger);
        _append = new AppendStatement(database, segmentBytes);
        _database = database;
        _leadership = leadership;
        _lastIndex = leadership.LastIndex;
        Tail = new RecordTail(leadership.LastIndex);
    }

    /// <summary>The total size of the appended records.</summary>
    public long AppendedBytes => Interlocked.Read(ref _appendedBytes);

    /// <summary>The newest records, for followers.</summary>
    public RecordTail Tail { get; }

    public int MaxRecordBytes => RecordLimitBytes;

    public CancellationToken TermEnded => _leadership.TermEnded;

    public bool IsLeading => _leadership.IsConfirmed;

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => _leadership.ConfirmLeadership(cancellationToken);

    public bool HasSpaceFor(int maxBytes) => true;

    public IBufferWriter<byte> BeginRecord(int maxBytes)
    {
        _record.ResetWrittenCount();
        return _record;
    }

    public long EndRecord()
    {
        _staged.Add(_record.WrittenSpan.ToArray());
        return _lastIndex + _staged.Count;
    }

    public void Flush()
    {
        if (_staged.Count == 0)
        {
            return;
        }

        var isUnknown = false;
        var bytes = _staged.Sum(static record => (long)record.Length);
        var firstTimeout = PostgresDatabase.CommandTimeoutSeconds + (int)(bytes / BytesPerSecond);
        var timeout = firstTimeout;
        while (true)
        {
            ThrowIfOver();
            try
            {
                if (TryAppend(isUnknown, timeout))
                {
                    _append.Appended(bytes);
                    _durable.AddRange(_staged);
                    _lastIndex += _staged.Count;
                    Interlocked.Add(ref _appendedBytes, bytes);
                    _staged.Clear();
                    return;
                }
            }
            catch (Exception exception) when (PostgresErrors.IsTransient(exception))
            {
                // The outcome is unknown, and a backend whose connection was lost may still append the group.
                _retries.Failed(PostgresErrors.Describe(exception));
                Disconnect();
                isUnknown = true;

                // A database that acknowledges heartbeats is slow and gets more time. Waiting longer for any other would delay the switch to a new primary.
                timeout = _leadership.IsDatabaseResponsive ? Math.Min(timeout * 2, LongestTimeoutSeconds) : firstTimeout;
                Task.Delay(RetryInterval, _leadership.TermEnded).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter()
                    .GetResult();
            }
            catch (Exception exception) when (exception is not LogFailedException)
            {
                throw new LogFailedException(_database.Location, exception);
            }
        }
    }

    public void MarkPublished()
    {
        if (_durable.Count > 0)
        {
            Tail.Add(_lastIndex - _durable.Count + 1, _durable);
            _durable.Clear();
            _leadership.MarkPublished(_lastIndex);
        }
    }

    public void Recycle(long throughIndex)
    {
        // Records are removed only when a base snapshot covers them, because other members start from the table.
    }

    /// <summary>Stops waiting for the database after the given time.</summary>
    public void CancelAfter(TimeSpan time) => _canceled.CancelAfter(time);

    public void Close() => Disconnect();

    public void Dispose()
    {
        Disconnect();
        _leadership.Dispose();
        _canceled.Dispose();
    }

    /// <summary>Appends the staged records, unless an earlier attempt already did.</summary>
    /// <param name="isUnknown">Whether an earlier attempt may have appended them.</param>
    /// <param name="timeoutSeconds">The statement timeout.</param>
    /// <returns>False if the append must be retried.</returns>
    private bool TryAppend(bool isUnknown, int timeoutSeconds)
    {
        _session ??= _database.Connect();
        if (isUnknown && IsAppended(_session))
        {
            ConfirmDurable(_session, timeoutSeconds);
            return true;
        }

        var append = _session.Sql(_append.For(_session), [_leadership.Term, _lastIndex, _staged.ToArray(), _leadership.LeaderId]);
        if ((append with { TimeoutSeconds = timeoutSeconds, IsFrequent = true }).ExecuteDurably() == _staged.Count)
        {
            return true;
        }

        // Either another process is the leader, or the backend of an earlier, broken connection appended the group first.
        if (!IsAppended(_session))
        {
            return false;
        }

        ConfirmDurable(_session, timeoutSeconds);
        return true;
    }

    // A readable record is not necessarily on a standby. A later change that has reached the standby proves that it is.
    private void ConfirmDurable(PostgresSession session, int timeoutSeconds)
    {
        if ((_leadership.Heartbeat(session) with { TimeoutSeconds = timeoutSeconds }).ExecuteDurably() == 0)
        {
            _leadership.Depose(PostgresLeadership.ReplacedReason);
            ThrowIfOver();
        }
    }

    private bool IsAppended(PostgresSession session)
    {
        var row = LeadershipRow.Read(session, _database);
        if ((row.Term, row.LeaderId) != (_leadership.Term, _leadership.LeaderId))
        {
            _leadership.Depose($"{row.Holder} is the leader in term {row.Term}");
            ThrowIfOver();
        }

        return row.LastIndex == _lastIndex + _staged.Count || (row.LastIndex == _lastIndex ? false : throw new LogFailedException(
            _database.Location, new InvalidDataException(
                $"The log ends with record {row.LastIndex}, but record {_lastIndex} was acknowledged: the database has lost records.")));
    }

    private void ThrowIfOver()
    {
        if (_leadership.LostReason is { } reason)
        {
            throw new LogFailedException(_database.Location, new InvalidOperationException($"Leadership was lost: {reason}."));
        }

        if (_canceled.IsCancellationRequested)
        {
            throw new LogFailedException(_database.Location, new TimeoutException("The database was still unreachable at shutdown."));
        }
    }

    private void Disconnect()
    {
        _session?.Dispose();
        _session = null;
    }
}
