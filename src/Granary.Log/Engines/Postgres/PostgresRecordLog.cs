using System.Buffers;
using Microsoft.Extensions.Logging;

namespace Granary.Log.Engines.Postgres;

/// <summary>
/// The log as a table. A group is one statement, which holds only in the term of this leader and directly behind the last record: whoever leads
/// no more appends nothing, whatever they believe. A group whose fate is unknown is looked up before anything else is done.
/// </summary>
public sealed class PostgresRecordLog : IRecordLog
{
    // What one value can have is a gigabyte, and its text in an error twice as much.
    private const int MostRecordBytes = 256 << 20;

    // Beside the time that every statement has: of a group that is large, and of a database that is slow.
    private const int BytesPerSecond = 4 << 20;
    private const int LongestTimeoutSeconds = 60;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(50);

    private readonly PostgresDatabase _database;
    private readonly PostgresLeadership _leadership;
    private readonly RetryLog _retries;
    private readonly AppendStatement _append;
    private readonly ArrayBufferWriter<byte> _record = new();
    private readonly List<byte[]> _staged = [];

    // Behind those that are shown here: nobody else may show them either.
    private readonly List<byte[]> _durable = [];
    private readonly CancellationTokenSource _givenUp = new();
    private PostgresSession? _session;
    private long _lastIndex;
    private long _appendedBytes;

    /// <param name="database">Has the tables.</param>
    /// <param name="leadership">Of this process, all of whose records before have been read.</param>
    /// <param name="segmentBytes">The size after which a segment of the log table is full.</param>
    /// <param name="logger">Told of what has to be tried again.</param>
    public PostgresRecordLog(PostgresDatabase database, PostgresLeadership leadership, Func<long> segmentBytes, ILogger logger)
    {
        _retries = new RetryLog(database, logger);
        _append = new AppendStatement(database, segmentBytes);
        _database = database;
        _leadership = leadership;
        _lastIndex = leadership.LastIndex;
        Tail = new RecordTail(leadership.LastIndex);
    }

    /// <summary>Bytes of records that were appended.</summary>
    public long AppendedBytes => Interlocked.Read(ref _appendedBytes);

    /// <summary>The newest records, for those who follow.</summary>
    public RecordTail Tail { get; }

    public int MaxRecordBytes => MostRecordBytes;

    public CancellationToken Lost => _leadership.Lost;

    public bool IsLeading => _leadership.IsProved;

    public ValueTask Prove(CancellationToken cancellationToken) => _leadership.Prove(cancellationToken);

    public bool HasRoomFor(int maxBytes) => true;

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
                // It may have been appended or not, and a backend that nobody speaks to any more may still append it.
                _retries.Failed(exception);
                Disconnect();
                isUnknown = true;

                // A database that acknowledges heartbeats is slow and gets more time. Waiting longer for any other would delay the switch to a new primary.
                timeout = _leadership.IsDatabaseResponsive ? Math.Min(timeout * 2, LongestTimeoutSeconds) : firstTimeout;
                Task.Delay(RetryInterval, _leadership.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
            }
            catch (Exception exception) when (exception is not LogFailedException)
            {
                throw new LogFailedException(_database.Place, exception);
            }
        }
    }

    public void Shown()
    {
        if (_durable.Count > 0)
        {
            Tail.Add(_lastIndex - _durable.Count + 1, _durable);
            _durable.Clear();
            _leadership.Shown(_lastIndex);
        }
    }

    public void Recycle(long throughIndex)
    {
        // Records go when a base snapshot has them: other processes begin from the table.
    }

    /// <summary>Waits for the database no longer than this.</summary>
    public void GiveUpAfter(TimeSpan time) => _givenUp.CancelAfter(time);

    public void Close() => Disconnect();

    public void Dispose()
    {
        Disconnect();
        _leadership.Dispose();
        _givenUp.Dispose();
    }

    /// <summary>Appends what is staged, if it has not been.</summary>
    /// <param name="isUnknown">Whether it may have been.</param>
    /// <param name="timeoutSeconds">How long it may take.</param>
    /// <returns>False to try once more.</returns>
    private bool TryAppend(bool isUnknown, int timeoutSeconds)
    {
        _session ??= _database.Connect();
        if (isUnknown && IsAppended(_session))
        {
            Vouch(_session, timeoutSeconds);
            return true;
        }

        var append = _session.Sql(_append.For(_session), [_leadership.Term, _lastIndex, _staged.ToArray(), _leadership.LeaderId]);
        if ((append with { TimeoutSeconds = timeoutSeconds, IsFrequent = true }).ExecuteDurably() == _staged.Count)
        {
            return true;
        }

        // Another leads; or a backend from before a break in the connection was quicker.
        if (!IsAppended(_session))
        {
            return false;
        }

        Vouch(_session, timeoutSeconds);
        return true;
    }

    // That it can be read does not say that a standby has it: that a later change has got there does.
    private void Vouch(PostgresSession session, int timeoutSeconds)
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
            _database.Place, new InvalidDataException($"The log ends with record {row.LastIndex}, but record {_lastIndex} was acknowledged: the database has lost records.")));
    }

    private void ThrowIfOver()
    {
        if (_leadership.LostReason is { } reason)
        {
            throw new LogFailedException(_database.Place, new InvalidOperationException($"Leadership was lost: {reason}."));
        }

        if (_givenUp.IsCancellationRequested)
        {
            throw new LogFailedException(_database.Place, new TimeoutException("The database was still unreachable at shutdown."));
        }
    }

    private void Disconnect()
    {
        _session?.Dispose();
        _session = null;
    }
}
