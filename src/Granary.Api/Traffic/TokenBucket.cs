namespace Granary.Api.Traffic;

/// <summary>Fills at a rate, up to one second's tokens. It is thread-safe.</summary>
/// <remarks>Not TokenBucketRateLimiter: that takes no TimeProvider, has a fixed rate, and cannot go into debt.</remarks>
internal sealed class TokenBucket
{
    private readonly Lock _gate = new();
    private double _tokens = double.MaxValue;
    private long _filledAt;

    public bool TryTake(long perSecond, TimeProvider time)
    {
        lock (_gate)
        {
            Fill(perSecond, time);
            if (_tokens < 1)
            {
                return false;
            }

            _tokens--;
            return true;
        }
    }

    /// <summary>Takes tokens, into debt if need be, and returns the time until the debt of earlier callers is paid.</summary>
    /// <remarks>Callers that wait for that time proceed in order. An amount larger than the bucket delays only later ones.</remarks>
    public TimeSpan Take(long amount, long perSecond, TimeProvider time)
    {
        lock (_gate)
        {
            Fill(perSecond, time);
            var wait = TimeSpan.FromSeconds(Math.Max(0, -_tokens) / perSecond);
            _tokens -= amount;
            return wait;
        }
    }

    /// <summary>Returns the tokens of a caller that did not proceed.</summary>
    public void Return(long amount)
    {
        lock (_gate)
        {
            _tokens += amount;
        }
    }

    private void Fill(long perSecond, TimeProvider time)
    {
        var now = time.GetTimestamp();
        _tokens = Math.Min(perSecond, _tokens + (time.GetElapsedTime(_filledAt, now).TotalSeconds * perSecond));
        _filledAt = now;
    }
}
