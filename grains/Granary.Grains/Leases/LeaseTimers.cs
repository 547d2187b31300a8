namespace Granary.Grains.Leases;

/// <summary>
/// The deadlines of one slot's leases, in one heap. A renewal changes only the lease's own deadline; its heap entry is updated when it
/// reaches the top. Time is monotonic, and does not advance while the clock goes unchecked: a paused process or machine could not accept
/// renewals, so its leases are not charged for that time.
/// </summary>
/// <remarks>
/// The owner must call <see cref="CheckClock"/> twice within each <see cref="PauseThreshold"/>. Other threads may
/// call only <see cref="RemainingOf"/>.
/// </remarks>
internal sealed class LeaseTimers(TimeProvider time, LeaseMetrics metrics, bool detectsPauses = true)
{
    /// <summary>A longer gap between two clock checks counts as a pause, in which leases do not age.</summary>
    public static readonly TimeSpan PauseThreshold = TimeSpan.FromSeconds(1);

    // This many removed leases may stay in the heap, regardless of the number of live ones.
    private const int MaxGone = 1000;

    // Held while the owner changes the dictionary or the clock, and while another thread reads them.
    private readonly Lock _gate = new();
    private readonly Dictionary<long, Lease> _leases = [];

    // Ordered by each lease's deadline when it was enqueued, which is never later than its current deadline.
    private readonly PriorityQueue<Lease, long> _queue = new();

    private long _lastChecked = time.GetTimestamp();

    // The length of all pauses, in ticks of the clock.
    private long _paused;

    public int Count => _leases.Count;

    /// <summary>The total length of all pauses.</summary>
    public TimeSpan Paused => time.GetElapsedTime(0, _paused);

    public IEnumerable<Lease> All => _leases.Values;

    /// <summary>Checks the clock, as every operation that uses the time also does.</summary>
    public void CheckClock() => Now();

    /// <summary>Counts the time since the last clock check as a pause, because no client can renew a lease at the moment.</summary>
    public void RecordPause()
    {
        lock (_gate)
        {
            var now = time.GetTimestamp();
            _paused += now - _lastChecked;
            _lastChecked = now;
        }
    }

    /// <summary>Gives all unexpired leases the time that a new term would give them.</summary>
    public void RenewAll()
    {
        foreach (var lease in _leases.Values)
        {
            TryRestart(lease, lease.RestartSeconds);
        }
    }

    public Lease? Find(long id) => _leases.GetValueOrDefault(id);

    /// <summary>Starts a lease's timer with its checkpoint, or if that is 0 its TTL. It replaces a lease with the same ID.</summary>
    public Lease Add(long id, long ttlSeconds, long checkpointSeconds = 0)
    {
        Remove(Find(id));

        // A client needs time to find the new leader.
        var seconds = checkpointSeconds == 0 ? ttlSeconds : Math.Max(checkpointSeconds, ILeaseGrain.MinTtlSeconds);
        var lease = new Lease(id, ttlSeconds) { RestartSeconds = seconds, Deadline = DeadlineOf(seconds, Now()) };
        lock (_gate)
        {
            _leases[id] = lease;
        }

        _queue.Enqueue(lease, lease.Deadline);
        metrics.Live.Add(1);
        return lease;
    }

    /// <summary>Removes a lease, unless it was already removed.</summary>
    public void Remove(Lease? lease)
    {
        if (lease is { IsGone: false })
        {
            lock (_gate)
            {
                _leases.Remove(lease.Id);
            }

            lease.IsGone = true;
            metrics.Live.Add(-1);
            if (_queue.Count > 2 * (_leases.Count + MaxGone))
            {
                // Otherwise leases that were revoked early would stay in the heap until their deadlines.
                var left = _queue.UnorderedItems.Where(static entry => !entry.Element.IsGone).ToArray();
                _queue.Clear();
                _queue.EnqueueRange(left);
            }
        }
    }

    /// <summary>Restarts a lease's TTL. Returns false if it has already expired, which is final.</summary>
    public bool TryRenew(Lease lease) => TryRestart(lease, lease.TtlSeconds);

    public TimeSpan Remaining(Lease lease) => time.GetElapsedTime(Now(), lease.Deadline);

    /// <summary>Returns null for a lease without a timer. It does not count as a check of the clock.</summary>
    public TimeSpan? RemainingOf(long id)
    {
        lock (_gate)
        {
            var now = time.GetTimestamp();
            return _leases.TryGetValue(id, out var lease) ? time.GetElapsedTime(now - PausedUntil(now), lease.Deadline) : null;
        }
    }

    /// <summary>Takes an expired lease. Each is returned once, unless it is requeued.</summary>
    public Lease? TakeExpired()
    {
        var now = Now();
        while (_queue.TryPeek(out var lease, out var queuedDeadline))
        {
            if (lease.IsGone)
            {
                _queue.Dequeue();
            }
            else if (queuedDeadline > now)
            {
                return null;
            }
            else if (lease.Deadline > now)
            {
                _queue.DequeueEnqueue(lease, lease.Deadline);
            }
            else
            {
                _queue.Dequeue();
                lease.HasExpired = true;
                return lease;
            }
        }

        return null;
    }

    /// <summary>Requeues an expired lease that could not be revoked.</summary>
    public void Requeue(Lease lease) => _queue.Enqueue(lease, lease.Deadline);

    /// <summary>The time until the next lease may expire.</summary>
    public TimeSpan? UntilNext() =>
        _queue.TryPeek(out _, out var deadline) ? time.GetElapsedTime(Now(), deadline) : null;

    private bool TryRestart(Lease lease, long seconds)
    {
        var now = Now();
        if (lease.HasExpired || lease.Deadline <= now)
        {
            return false;
        }

        lease.RestartSeconds = seconds;
        lease.Deadline = DeadlineOf(seconds, now);
        return true;
    }

    private long DeadlineOf(long ttlSeconds, long now) =>
        ttlSeconds > (long.MaxValue - now) / time.TimestampFrequency ? long.MaxValue : now + (ttlSeconds * time.TimestampFrequency);

    /// <summary>The lease clock, which excludes all pauses.</summary>
    private long Now()
    {
        lock (_gate)
        {
            var now = time.GetTimestamp();
            (_paused, _lastChecked) = (PausedUntil(now), now);
            return now - _paused;
        }
    }

    private long PausedUntil(long now) =>
        detectsPauses && time.GetElapsedTime(_lastChecked, now) > PauseThreshold ? _paused + now - _lastChecked : _paused;
}
