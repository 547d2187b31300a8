namespace Granary.Log.Segments;

/// <summary>How an obsolete segment may become a spare.</summary>
internal enum SegmentReuse
{
    AsItIs,
    Zeroed,
    Never,
}
