namespace Granary.Log.Segments;

/// <summary>The verified contents of a log on disk.</summary>
/// <param name="Id">The log's ID.</param>
/// <param name="Segments">The log's segments in order; at least one.</param>
/// <param name="LastIndex">The index of the last record.</param>
/// <param name="LastGroupOffset">The offset of the last group in the last segment; equal to the tail offset if that segment has no
/// group.</param>
/// <param name="TailOffset">The offset in the last segment at which the next group is written.</param>
/// <param name="EndedOrderly">Whether the last group is the clean shutdown marker.</param>
internal sealed record VerifiedLog(
    Guid Id,
    IReadOnlyList<SegmentFile> Segments,
    long LastIndex,
    long LastGroupOffset,
    long TailOffset,
    bool EndedOrderly)
{
    public SegmentFile Last => Segments[^1];
}
