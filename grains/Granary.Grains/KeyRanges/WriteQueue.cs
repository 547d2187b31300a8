using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Writes in the order in which they came. Bounded in number and bytes, so that a stalled log pushes back on clients; the last one may go beyond
/// the bytes, since a single write may be larger than they are. Any thread adds to it; the range's grain alone takes from it.
/// </summary>
internal sealed class WriteQueue(int maxRequests, long maxBytes, int maxBatchBytes, KeyRangeMetrics metrics)
{
    private readonly Lock _gate = new();
    private readonly Queue<PendingWrite> _waiting = new();
    private long _bytes;
    private bool _rests = true;

    /// <summary>Adds a write.</summary>
    /// <returns>Whether the grain rests, and has to be woken by the caller.</returns>
    /// <exception cref="EtcdException">The queue is full.</exception>
    public bool Enqueue(PendingWrite write)
    {
        bool rests;
        lock (_gate)
        {
            if (_waiting.Count >= maxRequests || _bytes >= maxBytes)
            {
                throw new EtcdException(EtcdError.TooManyRequests);
            }

            _waiting.Enqueue(write);
            _bytes += write.SizeBytes;
            (rests, _rests) = (_rests, false);
        }

        metrics.Queued.Add(1);
        return rests;
    }

    /// <summary>Lets the grain rest until it is woken; false when something waits.</summary>
    public bool TryRest()
    {
        lock (_gate)
        {
            return _rests = _waiting.Count == 0;
        }
    }

    /// <summary>The next batch: in order, without those whose caller has left, one write at least.</summary>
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

    /// <summary>Ends all that waits. The grain has to be woken for what comes next.</summary>
    public void FailAll(Exception exception)
    {
        PendingWrite[] writes;
        lock (_gate)
        {
            writes = [.. _waiting];
            _waiting.Clear();
            _bytes = 0;
            _rests = true;
        }

        metrics.Queued.Add(-writes.Length);
        Array.ForEach(writes, write => write.Fail(exception));
    }
}
