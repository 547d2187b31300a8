namespace Granary.Log.Segments;

/// <summary>Settings of a <see cref="SegmentLog"/>.</summary>
public sealed record SegmentLogOptions
{
    /// <summary>
    /// The disk space that new segments must leave free, because old segments cannot be released unless the store can flush. It is slightly
    /// more than RocksDB requires to recover from a full disk (its memtables, 64 MiB).
    /// </summary>
    public const long ReservedDiskBytes = 72 << 20;

    /// <summary>The directory that holds the log's files and nothing else; created when it does not exist.</summary>
    public required string Directory { get; init; }

    /// <summary>Size of a segment file. May change between starts: segments that exist keep theirs.</summary>
    public long SegmentBytes { get; init; } = 64L << 20;

    /// <summary>The size of a new log's first segment, which is written before the log can be used; null for the normal size.</summary>
    public long? FirstSegmentBytes { get; init; }

    /// <summary>How many empty segments are kept ready, so that switching to the next segment does not wait for preallocation.</summary>
    public int SpareSegments { get; init; } = 1;

    /// <summary>How long before the current write rate fills a segment the next one is prepared; null for early in each segment.</summary>
    public TimeSpan? SpareLeadTime { get; init; }

    /// <summary>
    /// How many obsolete segments are kept for reuse. If this covers the number recycled at a time, no further segment needs to be
    /// preallocated.
    /// </summary>
    public int MaxSpareSegments { get; init; } = 4;

    /// <summary>The size of the largest record that the log accepts.</summary>
    public int MaxRecordBytes { get; init; } = 16 << 20;

    /// <summary>How long to wait before trying again to prepare a spare segment, when that has failed (disk full).</summary>
    public TimeSpan SpareRetryInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <exception cref="ArgumentException">A setting is out of its range; the message names it.</exception>
    public void Validate()
    {
        Require(!string.IsNullOrWhiteSpace(Directory), nameof(Directory), "must name a directory");
        Require(
            SegmentBytes is >= 2 * SegmentHeader.Bytes and <= 1L << 30 && SegmentBytes % SegmentHeader.Bytes == 0,
            nameof(SegmentBytes),
            $"must be a multiple of {SegmentHeader.Bytes} from {2 * SegmentHeader.Bytes} to {1L << 30}, but is {SegmentBytes}");
        Require(
            FirstSegmentBytes is null || (FirstSegmentBytes >= 2 * SegmentHeader.Bytes && FirstSegmentBytes <= SegmentBytes && FirstSegmentBytes % SegmentHeader.Bytes == 0),
            nameof(FirstSegmentBytes),
            $"must be a multiple of {SegmentHeader.Bytes} from {2 * SegmentHeader.Bytes} to {nameof(SegmentBytes)}, but is {FirstSegmentBytes}");
        Require(SpareSegments is >= 1 and <= 64, nameof(SpareSegments), $"must be 1 to 64, but is {SpareSegments}");
        Require(
            MaxSpareSegments >= SpareSegments && MaxSpareSegments <= 1024,
            nameof(MaxSpareSegments),
            $"must be {nameof(SpareSegments)} to 1024, but is {MaxSpareSegments}");
        Require(
            MaxRecordBytes >= 1 && GroupHeader.BytesOfGroup(GroupHeader.RecordBytes(MaxRecordBytes)) <= SpaceInEmptySegment(SegmentBytes),
            nameof(MaxRecordBytes),
            $"must be at least 1 and leave space for the headers in a segment of {SegmentBytes} bytes, but is {MaxRecordBytes}");
        Require(SpareRetryInterval > TimeSpan.Zero, nameof(SpareRetryInterval), $"must be positive, but is {SpareRetryInterval}");
    }

    /// <summary>The space available to groups. A segment always reserves space for the clean shutdown marker.</summary>
    internal static long SpaceInEmptySegment(long segmentBytes) => segmentBytes - SegmentHeader.Bytes - GroupHeader.Bytes;

    private static void Require(bool holds, string setting, string rule)
    {
        if (!holds)
        {
            throw new ArgumentException($"{setting} {rule}.", setting);
        }
    }
}
