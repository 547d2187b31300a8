namespace Granary.Log.Segments;

/// <summary>Decides when a log needs its next segment. A slow log waits, because it can usually recycle one before then.</summary>
internal sealed class SpareSchedule(SegmentLogOptions options, TimeProvider time)
{
    // The write rate is measured this many times in a segment. Before the first time, a new log stays small.
    private const int Steps = 64;

    private long _measuredBytes;
    private long _measuredAt = time.GetTimestamp();

    public void BeginSegment() => _measuredBytes = 0;

    public bool IsDue(long usedBytes, long segmentBytes)
    {
        // A small first segment cannot absorb a burst while its successor is prepared.
        if (options.SpareLeadTime is not { } lead || segmentBytes < options.SegmentBytes)
        {
            return usedBytes >= segmentBytes / Steps;
        }

        var written = usedBytes - _measuredBytes;
        if (written < segmentBytes / Steps)
        {
            return false;
        }

        var free = segmentBytes - usedBytes;
        var timeLeft = time.GetElapsedTime(_measuredAt) * ((double)free / written);
        _measuredBytes = usedBytes;
        _measuredAt = time.GetTimestamp();
        return timeLeft < lead || free < segmentBytes / 4;
    }
}
