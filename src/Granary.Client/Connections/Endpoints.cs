namespace Granary.Client.Connections;

/// <summary>Selects endpoints round-robin, skipping those that are in backoff after a failure.</summary>
internal sealed class Endpoints(IReadOnlyList<Endpoint> all, TimeProvider time) : IDisposable
{
    private static readonly RetryBackoff Backoff = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(3));

    private readonly Lock _lock = new();

    // The end and the length of each endpoint's backoff. The length doubles with each failure until the endpoint responds.
    private readonly long[] _backoffEnds = new long[all.Count];
    private readonly TimeSpan[] _backoffs = new TimeSpan[all.Count];
    private int _last = Random.Shared.Next(all.Count);
    private int _inBackoff;

    public int Count => all.Count;

    /// <summary>Returns the next endpoint. If all are in backoff, returns the one whose backoff ends first.</summary>
    /// <param name="backoff">The remaining backoff of that endpoint.</param>
    public Endpoint Next(out TimeSpan backoff)
    {
        backoff = TimeSpan.Zero;
        if (Volatile.Read(ref _inBackoff) == 0)
        {
            return all[(int)((uint)Interlocked.Increment(ref _last) % (uint)all.Count)];
        }

        lock (_lock)
        {
            var now = time.GetTimestamp();
            var best = -1;
            for (var i = 1; i <= all.Count; i++)
            {
                var index = (int)((uint)(_last + i) % (uint)all.Count);
                if (_backoffEnds[index] <= now)
                {
                    best = index;
                    break;
                }

                best = best < 0 || _backoffEnds[index] < _backoffEnds[best] ? index : best;
            }

            _last = best;
            backoff = _backoffEnds[best] > now ? time.GetElapsedTime(now, _backoffEnds[best]) : TimeSpan.Zero;
            if (backoff == TimeSpan.Zero && _backoffs[best] != TimeSpan.Zero && _inBackoff < all.Count)
            {
                // One call probes the endpoint, which may take until its deadline. Meanwhile other calls use the healthy endpoints.
                ExtendBackoff(best);
            }

            return all[best];
        }
    }

    /// <summary>Records that an endpoint did not respond.</summary>
    public void Failed(Endpoint endpoint)
    {
        lock (_lock)
        {
            var index = IndexOf(endpoint);
            if (_backoffs[index] == TimeSpan.Zero)
            {
                _inBackoff++;
            }
            else if (_backoffEnds[index] > time.GetTimestamp())
            {
                // Concurrent calls fail together, which counts as one failure.
                return;
            }

            ExtendBackoff(index);
        }
    }

    /// <summary>Records that an endpoint responded.</summary>
    public void Responded(Endpoint endpoint)
    {
        if (Volatile.Read(ref _inBackoff) == 0)
        {
            return;
        }

        lock (_lock)
        {
            var index = IndexOf(endpoint);
            if (_backoffs[index] != TimeSpan.Zero)
            {
                _inBackoff--;
                (_backoffs[index], _backoffEnds[index]) = (TimeSpan.Zero, 0);
            }
        }
    }

    public void Dispose()
    {
        foreach (var endpoint in all)
        {
            endpoint.Dispose();
        }
    }

    private void ExtendBackoff(int index)
    {
        _backoffs[index] = Backoff.Next(_backoffs[index]);
        _backoffEnds[index] = time.GetTimestamp() + (long)(_backoffs[index].TotalSeconds * time.TimestampFrequency);
    }

    private int IndexOf(Endpoint endpoint)
    {
        var index = 0;
        while (all[index] != endpoint)
        {
            index++;
        }

        return index;
    }
}
