namespace Granary.Log.Segments;

/// <summary>The file system as the log sees it; a seam for tests that inject faults.</summary>
public interface ILogFiles
{
    /// <summary>Creates an empty file with <paramref name="bytes"/> preallocated. Fails if the file exists or the disk is full.</summary>
    ILogFile Create(string path, long bytes);

    ILogFile Open(string path);

    /// <summary>Renames a file, replacing any file that has the new name.</summary>
    void Rename(string path, string newPath);

    void Delete(string path);

    /// <summary>Makes the creations, renames and removals in a directory durable.</summary>
    void SyncDirectory(string directory);
}
