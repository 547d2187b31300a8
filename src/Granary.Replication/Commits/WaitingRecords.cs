using Granary.Mvcc.Errors;

namespace Granary.Replication.Commits;

/// <summary>
/// The queue of records for the log. Any thread may add a record, and the log's thread takes all queued records together.
/// </summary>
internal sealed class WaitingRecords(CommitLogMetrics metrics)
{
    // Guards the queue; the log's thread waits on it.
    private readonly object _gate = new();
    private List<PendingRecord> _records = [];
    private bool _isStopped;
    private bool _isWoken;

    // Whether the log's thread waits without wanting records.
    private bool _isPaused;
    private EtcdError? _rejection;

    /// <summary>Enqueues a record. It fails immediately if the queue no longer accepts records.</summary>
    public void Add(PendingRecord record)
    {
        lock (_gate)
        {
            if (_rejection is null)
            {
                _records.Add(record);
                if (!_isPaused)
                {
                    Monitor.Pulse(_gate);
                }

                metrics.Pending.Add(1);
                return;
            }
        }

        record.Fail(new EtcdException(_rejection));
    }

    /// <summary>Ends the current or the next wait of the log's thread although no record has arrived.</summary>
    public void Wake()
    {
        lock (_gate)
        {
            _isWoken = true;
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Stops accepting records. Queued records can still be taken.</summary>
    public void Stop(EtcdError rejection)
    {
        lock (_gate)
        {
            _isStopped = _isWoken = true;
            _rejection ??= rejection;
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Stops accepting records. The caller must then reject the queued ones.</summary>
    public void Close(EtcdError rejection)
    {
        lock (_gate)
        {
            _rejection = rejection;
        }
    }

    /// <summary>Whether the queue is stopped and empty.</summary>
    public bool IsFinished
    {
        get
        {
            lock (_gate)
            {
                return _isStopped && _records.Count == 0;
            }
        }
    }

    /// <summary>Takes all queued records, and waits for one if the queue is empty. Returns null if the wait ended without one.</summary>
    public List<PendingRecord>? Take(TimeSpan timeout)
    {
        lock (_gate)
        {
            if (_records.Count == 0 && !_isWoken)
            {
                Monitor.Wait(_gate, timeout);
            }

            _isWoken = false;
            return _records.Count == 0 ? null : Interlocked.Exchange(ref _records, []);
        }
    }

    /// <summary>Waits for a time or for <see cref="Wake"/>, regardless of records.</summary>
    public void Pause(TimeSpan time)
    {
        lock (_gate)
        {
            if (!_isWoken)
            {
                _isPaused = true;
                Monitor.Wait(_gate, time);
            }

            _isWoken = _isPaused = false;
        }
    }

    /// <summary>Waits up to the given time for a record, without taking it. Returns false if the queue is stopped.</summary>
    public bool WaitFor(TimeSpan time)
    {
        lock (_gate)
        {
            if (!_isStopped && _records.Count == 0)
            {
                Monitor.Wait(_gate, time);
            }

            return !_isStopped;
        }
    }

    /// <summary>Fails all queued records, none of which was written, and returns their number.</summary>
    public int Refuse(EtcdError error)
    {
        List<PendingRecord> refused;
        lock (_gate)
        {
            refused = _records;
            _records = [];
        }

        foreach (var record in refused)
        {
            record.Fail(new EtcdException(error));
        }

        metrics.Pending.Add(-refused.Count);
        return refused.Count;
    }
}
