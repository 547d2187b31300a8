namespace Granary.Log.Segments;

/// <summary>Records that wait in the <see cref="GroupBuffer"/> for the next flush and go into one segment.</summary>
internal sealed class StagedGroup(SpareSegment? spare, int start, long space)
{
    /// <summary>The segment that this group opens; null when it goes into the current one.</summary>
    public SpareSegment? Spare { get; } = spare;

    /// <summary>The offset of the group's header in the buffer.</summary>
    public int Start { get; } = start;

    public int Records { get; set; }

    public int BodyBytes { get; set; }

    public bool HasSpaceFor(int payloadBytes) =>
        GroupHeader.BytesOfGroup(BodyBytes + GroupHeader.RecordBytes(payloadBytes)) <= space;
}
