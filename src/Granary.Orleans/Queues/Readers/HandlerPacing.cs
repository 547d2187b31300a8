namespace Granary.Orleans.Queues.Readers;

/// <summary>Lets the items of a busy silo's handlers collect, so that more of them share a txn. It is thread-safe.</summary>
/// <remarks>
/// A batch costs several times as much as an item. A subscription's batches begin two milliseconds apart for each subscription that
/// has recently had one. So nothing waits below 500 batches a second, and no item waits for longer than a period.
/// </remarks>
internal sealed class HandlerPacing(TimeProvider time)
{
    // A timer is too coarse for less.
    private const int MinSubscriptions = 8;
    private const int PeriodMilliseconds = 100;

    private readonly Lock _gate = new();
    private long _period;
    private int _inPeriod;
    private int _inLastPeriod;

    /// <summary>Returns how long a subscription must wait whose last batch has begun at a timestamp.</summary>
    public TimeSpan DelayAfter(long lastBatch)
    {
        lock (_gate)
        {
            Advance();
            var interval = _inLastPeriod < MinSubscriptions ? 0 : Math.Min(2 * _inLastPeriod, PeriodMilliseconds);
            return TimeSpan.FromMilliseconds(interval) - time.GetElapsedTime(lastBatch);
        }
    }

    /// <summary>Records that a subscription begins a batch, and returns the timestamp.</summary>
    public long Begin(long lastBatch)
    {
        lock (_gate)
        {
            Advance();
            _inPeriod += PeriodOf(lastBatch) == _period ? 0 : 1;
            return time.GetTimestamp();
        }
    }

    private long PeriodOf(long timestamp) => timestamp / (time.TimestampFrequency * PeriodMilliseconds / 1000);

    private void Advance()
    {
        var period = PeriodOf(time.GetTimestamp());
        if (period != _period)
        {
            _inLastPeriod = period == _period + 1 ? _inPeriod : 0;
            (_period, _inPeriod) = (period, 0);
        }
    }
}
