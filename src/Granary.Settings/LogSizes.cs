using Granary.Log.Segments;

namespace Granary.Settings;

/// <summary>The sizes of the embedded log's records and segments.</summary>
internal static class LogSizes
{
    private const long MinRecordBytes = 48 << 20;
    private const long MinSegmentBytes = 64 << 20;
    private const long MaxSegmentBytes = 1 << 30;
    private const long FirstSegmentBytes = 4 << 20;

    // The minimum space in a segment beyond its largest record.
    private const long SegmentReserveBytes = 16 << 20;

    /// <summary>The log's settings, sized so that every accepted request fits in a segment.</summary>
    public static SegmentLogOptions For(string directory, int maxRequestBytes)
    {
        // A record has more of each change than its request: revisions, versions, leases.
        var record = Math.Clamp(maxRequestBytes + (maxRequestBytes / 2L), MinRecordBytes, MaxSegmentBytes - SegmentReserveBytes);
        return new SegmentLogOptions
        {
            Directory = directory,
            MaxRecordBytes = (int)record,
            SegmentBytes = Math.Max(MinSegmentBytes, (record + SegmentReserveBytes) / SegmentReserveBytes * SegmentReserveBytes),
            FirstSegmentBytes = FirstSegmentBytes,
            MaxSpareSegments = 2,
        };
    }
}
