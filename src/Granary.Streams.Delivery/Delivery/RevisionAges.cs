namespace Granary.Streams.Delivery;

/// <summary>Remembers since when this silo has had each revision, because the store keeps no times. It is thread-safe.</summary>
/// <remarks>An age is never too high. It is too low by at most the time between two samples, or by a twentieth.</remarks>
internal sealed class RevisionAges(TimeProvider time)
{
    private const int Precision = 20;

    private readonly Lock _gate = new();
    private readonly List<(long Revision, long Timestamp)> _samples = [];

    /// <summary>The number of samples, which grows with the logarithm of the time.</summary>
    public int Count => _samples.Count;

    /// <summary>Records the store's current revision.</summary>
    public void Record(long revision)
    {
        lock (_gate)
        {
            if (_samples.Count > 0 && _samples[^1].Revision >= revision)
            {
                return;
            }

            var now = time.GetTimestamp();
            _samples.Add((revision, now));
            for (var i = _samples.Count - 2; i > 0; i--)
            {
                var next = _samples[i + 1].Timestamp;
                if ((next - _samples[i - 1].Timestamp) * Precision < now - next)
                {
                    _samples.RemoveAt(i);
                }
            }
        }
    }

    public TimeSpan AgeOf(long revision)
    {
        lock (_gate)
        {
            var first = _samples.FindIndex(sample => sample.Revision >= revision);
            return first < 0 ? TimeSpan.Zero : time.GetElapsedTime(_samples[first].Timestamp);
        }
    }
}
