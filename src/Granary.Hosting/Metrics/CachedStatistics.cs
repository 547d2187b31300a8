using Granary.Storage.Stores;

namespace Granary.Hosting.Metrics;

/// <summary>
/// Caches the store's statistics for a scrape, which reads them one at a time. Querying the store is expensive, and the values of one
/// scrape should be consistent.
/// </summary>
internal sealed class CachedStatistics(Func<StoreStatistics> ask, TimeProvider time)
{
    // Longer than a scrape takes, and shorter than the scrape interval.
    private static readonly TimeSpan Lifetime = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private StoreStatistics? _statistics;
    private long _readAt;

    public StoreStatistics Value
    {
        get
        {
            lock (_gate)
            {
                if (_statistics is null || time.GetElapsedTime(_readAt) >= Lifetime)
                {
                    _statistics = ask();
                    _readAt = time.GetTimestamp();
                }

                return _statistics;
            }
        }
    }
}
