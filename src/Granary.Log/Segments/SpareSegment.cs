namespace Granary.Log.Segments;

/// <summary>A file of a segment's size, ready to become the next segment.</summary>
/// <param name="File">The open file.</param>
/// <param name="Path">Its path.</param>
/// <param name="IsZeroed">Whether it is known to hold no bytes of old records.</param>
internal sealed record SpareSegment(ILogFile File, string Path, bool IsZeroed = false);
