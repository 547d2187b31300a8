namespace Granary.Replication.Engines;

/// <summary>Grants an engine the disk space that it uses beyond its replica and its journal. All stores of a process share it.</summary>
public interface IDiskBudget
{
    /// <summary>Measures how much more the stores may take before a write is rejected, with a margin. It may be negative.</summary>
    long UnneededBytes { get; }

    /// <summary>Counts a log's files, and releases them when anything else needs their space, until it is removed.</summary>
    void Add(IRetainedLog log);

    void Remove(IRetainedLog log);

    /// <summary>Returns the size that a log's files may have now.</summary>
    long AllowanceOf(IRetainedLog log);

    /// <summary>Returns how many bytes must be freed before a snapshot that this member needs may take so many more; 0 if none.</summary>
    long ShortfallForSnapshot(long bytes);
}
