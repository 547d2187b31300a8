using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>
/// The queue of a range. It is bounded in count and bytes, so that a stalled log applies backpressure to clients. The last write may exceed
/// the byte limit, because a single write may be larger than the limit. Any thread may enqueue; only the range's grain dequeues.
/// </summary>
/// <remarks>
/// Small and large writes wait in separate FIFO lanes, whose batches alternate. So a small write waits for one large batch at most, and
/// large writes cannot use up its bytes. Queued writes are concurrent, so any order among them is linearizable.
/// </remarks>
internal sealed class WriteQueue(int maxRequests, long maxBytes, int maxBatchBytes, KeyRangeMetrics metrics)
{
    private readonly Lock _gate = new();
    private readonly Lane _small = new();
    private readonly Lane _large = new();
    private Lane? _lastTaken;
    private bool _isIdle = true;
    private bool _isRetired;

    private int Count => _small.Writes.Count + _large.Writes.Count;

    /// <summary>Adds a write.</summary>
    /// <returns>Whether the grain is idle, so that the caller must wake it.</returns>
    /// <exception cref="EtcdException">The queue is full.</exception>
    /// <exception cref="RetryException">The queue is retired.</exception>
    public bool Enqueue(PendingWrite write)
    {
        bool wasIdle;
        lock (_gate)
        {
            if (_isRetired)
            {
                throw new RetryException(RetryReason.RangesChanged);
            }

            var lane = write.SizeBytes > maxBatchBytes / 8 ? _large : _small;
            if (Count >= maxRequests || lane.Bytes >= maxBytes)
            {
                throw new EtcdException(EtcdError.TooManyRequests);
            }

            lane.Writes.Enqueue(write);
            lane.Bytes += write.SizeBytes;
            wasIdle = _isIdle;
            _isIdle = false;
        }

        metrics.Queued.Add(1);
        return wasIdle;
    }

    /// <summary>Marks the grain as idle until it is woken. Returns false if writes are queued.</summary>
    public bool TryMarkIdle()
    {
        lock (_gate)
        {
            _isIdle = Count == 0;
            return _isIdle;
        }
    }

    /// <summary>Takes the next batch in order, and drops canceled writes. The size limit never excludes the first write.</summary>
    public void TakeBatch(List<PendingWrite> batch)
    {
        var bytes = 0;
        var before = batch.Count;
        var taken = 0;
        var dropped = 0;
        lock (_gate)
        {
            var isTurnOfLarge = _large.Writes.Count > 0 && (_lastTaken != _large || _small.Writes.Count == 0);
            var lane = isTurnOfLarge ? _large : _small;
            _lastTaken = lane;
            while (lane.Writes.TryPeek(out var next) && (batch.Count == before || bytes + next.SizeBytes <= maxBatchBytes))
            {
                lane.Writes.Dequeue();
                taken++;
                lane.Bytes -= next.SizeBytes;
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

        FailAll(new RetryException(RetryReason.RangesChanged));
    }

    /// <summary>Fails all queued writes. The next write must wake the grain.</summary>
    public void FailAll(Exception exception)
    {
        PendingWrite[] writes;
        lock (_gate)
        {
            writes = [.. _small.TakeAll(), .. _large.TakeAll()];
            _isIdle = true;
        }

        metrics.Queued.Add(-writes.Length);
        Array.ForEach(writes, write => write.Fail(exception));
    }

    private sealed class Lane
    {
        public Queue<PendingWrite> Writes { get; } = new();

        public long Bytes { get; set; }

        public PendingWrite[] TakeAll()
        {
            PendingWrite[] writes = [.. Writes];
            Writes.Clear();
            Bytes = 0;
            return writes;
        }
    }
}
