namespace Granary.Platform;

/// <summary>Bounds the time at which the store reached a revision, from samples of its current revision. It is thread-safe.</summary>
/// <remarks>Older samples are thinned out, so a year needs about a thousand, and a bound is off by 2 % of its age.</remarks>
public sealed class RevisionTimes(TimeProvider time)
{
    private const double Resolution = 0.02;

    private readonly Lock _gate = new();

    // In ascending order.
    private readonly List<(long Revision, long Timestamp)> _samples = [];

    public int Count => _samples.Count;

    public void Add(long revision)
    {
        var now = time.GetTimestamp();
        lock (_gate)
        {
            _samples.Add((revision, now));
            for (var i = _samples.Count - 2; i > 0; i--)
            {
                var later = _samples[i + 1].Timestamp;
                if (later - _samples[i - 1].Timestamp < Resolution * (now - later))
                {
                    _samples.RemoveAt(i);
                }
            }
        }
    }

    /// <summary>Returns the least time since the store reached a revision. For one from before the first sample, that is its age.</summary>
    public TimeSpan MinAgeOf(long revision)
    {
        lock (_gate)
        {
            var index = _samples.FindIndex(sample => sample.Revision >= revision);
            return index < 0 ? TimeSpan.Zero : time.GetElapsedTime(_samples[index].Timestamp);
        }
    }

    /// <summary>Returns the most time since the store reached a revision; null for one from before the first sample.</summary>
    public TimeSpan? MaxAgeOf(long revision)
    {
        lock (_gate)
        {
            var index = _samples.FindLastIndex(sample => sample.Revision < revision);
            return index < 0 ? null : time.GetElapsedTime(_samples[index].Timestamp);
        }
    }
}
