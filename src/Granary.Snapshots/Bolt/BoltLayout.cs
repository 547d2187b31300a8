namespace Granary.Snapshots.Bolt;

/// <summary>
/// What the meta pages record about the rest of a database. They come first, so it must be known before writing starts.
/// </summary>
/// <param name="Root">The page of the root bucket.</param>
/// <param name="PageCount">All pages, the two meta pages included.</param>
public readonly record struct BoltLayout(long Root, long PageCount)
{
    public long SizeBytes => PageCount * BoltWriter.PageBytes;
}
