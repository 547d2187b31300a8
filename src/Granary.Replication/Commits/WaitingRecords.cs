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
    private EtcdError? _rejection;

    /// <summary>Enqueues a record. It fails immediately if the queue no longer accepts records.</summary>
    public void Add(PendingRecord record)
    {
        lock (_gate)
        {
            if (_rejection is null)
            {
                _records.Add(record);
                Monitor.Pulse(_gate);
                metrics.Pending.Add(1);
                return;
            }
        }

        record.Fail(new EtcdException(_rejection));
    }

    /// <summary>Wakes the log's thread although no record has arrived.</summary>
    public void Wake()
    {
        lock (_gate)
        {
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Stops accepting records. Queued records can still be taken.</summary>
    public void Stop(EtcdError rejection)
    {
        lock (_gate)
        {
            _isStopped = true;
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

    /// <summary>Takes all queued records, and waits for one if the queue is empty.</summary>
    /// <param name="group">An empty list, which is swapped for the list of records. The result is empty if the wait timed out.</param>
    /// <param name="timeout">Returns the timeout of the wait; called again each time the thread is woken.</param>
    /// <returns>False if the queue is empty and stopped.</returns>
    public bool Take(ref List<PendingRecord> group, Func<TimeSpan> timeout)
    {
        lock (_gate)
        {
            while (_records.Count == 0)
            {
                if (_isStopped)
                {
                    return false;
                }

                if (!Monitor.Wait(_gate, timeout()))
                {
                    break;
                }
            }

            (group, _records) = (_records, group);
            return true;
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
            (refused, _records) = (_records, []);
        }

        foreach (var record in refused)
        {
            record.Fail(new EtcdException(error));
        }

        metrics.Pending.Add(-refused.Count);
        return refused.Count;
    }
}
