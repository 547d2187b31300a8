using Granary.Storage.Replicas;

namespace Granary.Hosting.Data;

/// <summary>The quota that a member's disk allows, as its size and its free space change.</summary>
/// <param name="isAdaptive">
/// Whether history is compacted to fit. Otherwise only the disk's size counts, because an alarm would outlast a brief lack of space.
/// </param>
internal sealed class DiskQuota(DiskSpace space, Replica replica, bool isAdaptive, TimeProvider time)
{
    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private long? _measuredAt;
    private long _bytes;

    /// <summary>
    /// Returns a quarter of the disk, because a member that catches up holds the store three times. If other files fill the disk, the
    /// store gets its live data and half of the rest. Its own history and garbage are part of that rest, so they do not change the quota.
    /// </summary>
    public static long Of(long diskBytes, long freeBytes, long storeBytes, long liveBytes)
    {
        var live = Math.Min(liveBytes, storeBytes);
        return Math.Min(diskBytes / 4, live + ((freeBytes + storeBytes - live) / 2));
    }

    /// <summary>Returns at least 1, because 0 stands for a release that does not measure its disk.</summary>
    public long Bytes()
    {
        lock (_gate)
        {
            if (_measuredAt is not { } measuredAt || time.GetElapsedTime(measuredAt) > MaxAge)
            {
                _measuredAt = time.GetTimestamp();
                _bytes = TryMeasure() ?? _bytes;
            }

            return Math.Max(1, _bytes);
        }
    }

    private long? TryMeasure()
    {
        try
        {
            var diskBytes = space.TotalBytes;
            var storeBytes = replica.Store.SizeBytes;
            var liveBytes = replica.SettledSizeBytes is null ? storeBytes : (long)replica.Sizes.LiveBytes;
            return Of(diskBytes, isAdaptive ? space.AvailableBytes : diskBytes, storeBytes, liveBytes);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            // The store has closed, or reports the failure of its disk itself.
            return null;
        }
    }
}
