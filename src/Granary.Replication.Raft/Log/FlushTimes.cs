namespace Granary.Replication.Raft.Log;

/// <summary>The durations of the journal's latest flushes. It is thread-safe.</summary>
internal sealed class FlushTimes
{
    private const int Window = 5;

    // A faster flush is not worth a leader change, whatever the other members achieve.
    private static readonly TimeSpan MinSlow = TimeSpan.FromMilliseconds(10);

    private readonly Lock _gate = new();
    private readonly TimeSpan[] _latest = new TimeSpan[Window];
    private long _count;

    // The consecutive slow flushes up to the last one, and the longest of them.
    private (TimeSpan Total, TimeSpan Longest) _slow;

    /// <summary>The median of the latest flushes; zero until there are enough.</summary>
    public TimeSpan Median
    {
        get
        {
            lock (_gate)
            {
                return _count < Window ? TimeSpan.Zero : _latest.Order().ElementAt(Window / 2);
            }
        }
    }

    public void Record(TimeSpan duration)
    {
        lock (_gate)
        {
            _latest[_count++ % Window] = duration;
            _slow = duration < MinSlow ? default : (_slow.Total + duration, duration > _slow.Longest ? duration : _slow.Longest);
        }
    }

    /// <summary>Returns the fastest of the latest flushes if all flushes have been slow for a time, not counting the longest.</summary>
    public TimeSpan? FastestIfSlowFor(TimeSpan time)
    {
        lock (_gate)
        {
            return _slow.Total - _slow.Longest >= time && _latest.Min() is var fastest && fastest >= MinSlow ? fastest : null;
        }
    }
}
