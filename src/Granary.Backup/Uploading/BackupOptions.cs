using Granary.Backup.Format;
using Granary.Backup.Targets;

namespace Granary.Backup.Uploading;

/// <summary>The settings of a server's continuous backup.</summary>
public sealed record BackupOptions
{
    /// <summary>The location; null disables the backup.</summary>
    public BackupUrl? Url { get; init; }

    /// <summary>The maximum age of a write that is not in the backup, while the location is healthy.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(10);

    public TimeSpan BaseInterval { get; init; } = TimeSpan.FromDays(1);

    /// <summary>How far into the past every point stays restorable.</summary>
    public TimeSpan Retention { get; init; } = TimeSpan.FromDays(7);

    /// <summary>The memory for records that are not uploaded yet.</summary>
    public long BufferBytes { get; init; } = 32 << 20;

    /// <summary>The key that encrypts new objects; null for no encryption.</summary>
    public BackupKey? Key { get; init; }
}
