namespace Granary.Replication.Commits;

/// <summary>The operations that a disk has space for. Each value includes the preceding ones.</summary>
public enum DiskCapacity
{
    /// <summary>Only compactions, which free space, and small records such as alarms.</summary>
    Compactions,

    /// <summary>Also deletions, whose key-values stay in history until a compaction.</summary>
    Deletions,

    /// <summary>All writes.</summary>
    Writes,
}

/// <summary>Describes a disk space shortage for rejected callers and for log messages.</summary>
public static class DiskCapacityText
{
    /// <summary>The reason why some writes are rejected, or null.</summary>
    public static string? NoSpaceReason(this DiskCapacity space) => space switch
    {
        DiskCapacity.Writes => null,
        DiskCapacity.Deletions => "The disk is full, except for the space reserved for deletions and compactions.",
        _ => "The disk is full, except for the space reserved for compactions.",
    };
}
