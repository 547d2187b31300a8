namespace Granary.Client.Connections;

/// <summary>Selects endpoints round-robin, skipping those that are in backoff after a failure.</summary>
internal sealed class Endpoints(IReadOnlyList<Endpoint> all, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan ShortestRest = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LongestRest = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();

    // The end and the length of each endpoint's backoff. The length doubles with each failure until the endpoint responds.
    private readonly long[] _restsUntil = new long[all.Count];
    private readonly TimeSpan[] _rest = new TimeSpan[all.Count];
    private int _last = Random.Shared.Next(all.Count);
    private int _resting;

    public int Count => all.Count;

    /// <summary>Returns the next endpoint. If all are in backoff, returns the one whose backoff ends first.</summary>
    /// <param name="rest">The remaining backoff of that endpoint.</param>
    public Endpoint Next(out TimeSpan rest)
    {
        rest = TimeSpan.Zero;
        if (Volatile.Read(ref _resting) == 0)
        {
            return all[(int)((uint)Interlocked.Increment(ref _last) % (uint)all.Count)];
        }

        lock (_lock)
        {
            var now = time.GetTimestamp();
            var best = -1;
            for (var i = 1; i <= all.Count; i++)
            {
                var place = (int)((uint)(_last + i) % (uint)all.Count);
                if (_restsUntil[place] <= now)
                {
                    best = place;
                    break;
                }

                best = best < 0 || _restsUntil[place] < _restsUntil[best] ? place : best;
            }

            _last = best;
            rest = _restsUntil[best] > now ? time.GetElapsedTime(now, _restsUntil[best]) : TimeSpan.Zero;
            if (rest == TimeSpan.Zero && _rest[best] != TimeSpan.Zero && _resting < all.Count)
            {
                // One call probes the endpoint, which may take until its deadline. Meanwhile other calls use the healthy endpoints.
                RestLonger(best);
            }

            return all[best];
        }
    }

    /// <summary>Records that an endpoint did not respond.</summary>
    public void Failed(Endpoint endpoint)
    {
        lock (_lock)
        {
            var place = Place(endpoint);
            if (_rest[place] == TimeSpan.Zero)
            {
                _resting++;
            }
            else if (_restsUntil[place] > time.GetTimestamp())
            {
                // Concurrent calls fail together, which counts as one failure.
                return;
            }

            RestLonger(place);
        }
    }

    /// <summary>Records that an endpoint responded.</summary>
    public void Answered(Endpoint endpoint)
    {
        if (Volatile.Read(ref _resting) == 0)
        {
            return;
        }

        lock (_lock)
        {
            var place = Place(endpoint);
            if (_rest[place] != TimeSpan.Zero)
            {
                _resting--;
                (_rest[place], _restsUntil[place]) = (TimeSpan.Zero, 0);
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

    private void RestLonger(int place)
    {
        _rest[place] = _rest[place] == TimeSpan.Zero ? ShortestRest : TimeSpan.FromTicks(Math.Min(_rest[place].Ticks * 2, LongestRest.Ticks));
        _restsUntil[place] = time.GetTimestamp() + (long)(_rest[place].TotalSeconds * time.TimestampFrequency);
    }

    private int Place(Endpoint endpoint)
    {
        var place = 0;
        while (all[place] != endpoint)
        {
            place++;
        }

        return place;
    }
}
