namespace Granary.Storage.Stores.Rocks;

/// <summary>The blob files of one family. They hold its large values, so that a RocksDB compaction rewrites only references.</summary>
/// <param name="Count">The number of files.</param>
/// <param name="Bytes">Their size.</param>
/// <param name="GarbageBytes">The part of it to which no table file refers any more.</param>
/// <param name="TableBytes">The size of the family's table files, all of which a garbage collection rewrites.</param>
internal readonly record struct BlobFiles(long Count, long Bytes, long GarbageBytes, long TableBytes)
{
    /// <summary>The size from which a value goes to a blob file.</summary>
    public const int MinValueBytes = 2 << 10;

    public const long MaxFileBytes = 64 << 20;

    // The amount that one step of a garbage collection rewrites, unless that would take more than MaxSteps.
    private const double StepBytes = 4 * MaxFileBytes;
    private const double MaxSteps = 8;

    // Each flush writes a file, however few large values it has.
    private const long MaxSmallFiles = 256;
    private const long SmallFileBytes = 2 << 20;

    public static readonly Family[] Families = [Family.Latest, Family.History];

    /// <summary>The name of an empty column family that exists if the store uses blob files. Releases without them refuse it.</summary>
    public static string Marker => "blobs";

    public long LiveBytes => Bytes - GarbageBytes;

    /// <summary>The number of files, from the oldest on, that one step of a garbage collection should rewrite.</summary>
    public long FilesPerStep => Math.Max(1, (long)(Count * Math.Clamp(StepBytes / Math.Max(LiveBytes, 1), 1 / MaxSteps, 1)));

    /// <summary>Whether a garbage collection is worth its cost on a disk that is nearly full.</summary>
    public bool HasNoticeableGarbage => GarbageBytes > (LiveBytes + TableBytes) / 8;

    /// <summary>The free space that a step needs.</summary>
    public long SpaceToRewrite(long files) => Math.Min(LiveBytes, files * MaxFileBytes) + RocksStore.SpaceToRewrite(TableBytes);

    /// <summary>Whether a garbage collection would free at least half of what it rewrites, or merge many files.</summary>
    public bool IsWasteful(long minGarbageBytes) =>
        GarbageBytes > Math.Max(minGarbageBytes, (LiveBytes + TableBytes) / 2) || Count > MaxSmallFiles + (Bytes / SmallFileBytes);
}
