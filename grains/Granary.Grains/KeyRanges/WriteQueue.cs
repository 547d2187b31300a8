using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// A FIFO queue of writes. It is bounded in count and bytes, so that a stalled log applies backpressure to clients. The last write may exceed
/// the byte limit, because a single write may be larger than the limit. Any thread may enqueue; only the range's grain dequeues.
/// </summary>
internal sealed class WriteQueue(int maxRequests, long maxBytes, int maxBatchBytes, KeyRangeMetrics metrics)
{
    private readonly Lock _gate = new();
    private readonly Queue<PendingWrite> _waiting = new();
    private long _bytes;
    private bool _isIdle = true;
    private bool _isRetired;

    /// <summary>Adds a write.</summary>
    /// <returns>Whether the grain is idle, so that the caller must wake it.</returns>
    /// <exception cref="EtcdException">The queue is full.</exception>
    /// <exception cref="RangeMovedException">The queue is retired.</exception>
    public bool Enqueue(PendingWrite write)
    {
        bool wasIdle;
        lock (_gate)
        {
            if (_isRetired)
            {
                throw new RangeMovedException();
            }

            if (_waiting.Count >= maxRequests || _bytes >= maxBytes)
            {
                throw new EtcdException(EtcdError.TooManyRequests);
            }

            _waiting.Enqueue(write);
            _bytes += write.SizeBytes;
            (wasIdle, _isIdle) = (_isIdle, false);
        }

        metrics.Queued.Add(1);
        return wasIdle;
    }

    /// <summary>Marks the grain as idle until it is woken. Returns false if writes are queued.</summary>
    public bool TryMarkIdle()
    {
        lock (_gate)
        {
            return _isIdle = _waiting.Count == 0;
        }
    }

    /// <summary>Takes the next batch in order, and drops canceled writes. The size limit never excludes the first write.</summary>
    public void TakeBatch(List<PendingWrite> batch)
    {
        var bytes = 0;
        var (taken, dropped) = (0, 0);
        lock (_gate)
        {
            while (_waiting.TryPeek(out var next) && (batch.Count == 0 || bytes + next.SizeBytes <= maxBatchBytes))
            {
                _waiting.Dequeue();
                taken++;
                _bytes -= next.SizeBytes;
                if (next.TryTake())
                {
                    bytes += next.SizeBytes;
                    batch.Add(next);
                }
                else
                {
                    dropped++;
                }
            }
        }

        metrics.Queued.Add(-taken);
        metrics.Dropped.Add(dropped);
    }

    /// <summary>Makes all queued and later writes take another route.</summary>
    public void Retire()
    {
        lock (_gate)
        {
            _isRetired = true;
        }

        FailAll(new RangeMovedException());
    }

    /// <summary>Fails all queued writes. The next write must wake the grain.</summary>
    public void FailAll(Exception exception)
    {
        PendingWrite[] writes;
        lock (_gate)
        {
            writes = [.. _waiting];
            _waiting.Clear();
            _bytes = 0;
            _isIdle = true;
        }

        metrics.Queued.Add(-writes.Length);
        Array.ForEach(writes, write => write.Fail(exception));
    }
}
