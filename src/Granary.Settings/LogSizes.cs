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
            SpareLeadTime = TimeSpan.FromSeconds(20),
            MaxSpareSegments = 2,
        };
    }

    /// <summary>The settings for a named store. With the usual ones, a hundred idle stores would take 19 GB of disk.</summary>
    public static SegmentLogOptions ForNamedStore(string directory, int maxRequestBytes)
    {
        const int Mebibyte = 1 << 20;
        const int HeaderBytes = 64 << 10;

        // A record has a batch of up to 4 MiB, and the request that has filled it.
        var segment = Math.Clamp(((maxRequestBytes * 3L / 2 / Mebibyte) + 6) * Mebibyte, 8 * Mebibyte, MaxSegmentBytes);
        return new SegmentLogOptions
        {
            Directory = directory,
            MaxRecordBytes = (int)segment - HeaderBytes,
            SegmentBytes = segment,
            FirstSegmentBytes = Mebibyte,
            MaxSpareSegments = 1,
        };
    }
}
