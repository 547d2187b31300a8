using Granary.Platform;

namespace Granary.Hosting.Data;

/// <summary>The quota that a member's disk allows.</summary>
internal static class DiskQuota
{
    /// <summary>
    /// Returns a quarter of the disk, because a member that catches up holds the store three times. If other files fill the disk, the
    /// store gets what it has and half of the rest.
    /// </summary>
    public static long Of(long diskBytes, long freeBytes, long ownBytes) => Math.Min(diskBytes / 4, ownBytes + (freeBytes / 2));

    /// <summary>Returns 0 if the disk cannot be measured.</summary>
    public static long Measure(string dataDirectory)
    {
        try
        {
            var directory = new DirectoryInfo(dataDirectory);
            var everything = new EnumerationOptions { RecurseSubdirectories = true };
            var ownBytes = directory.Exists ? directory.EnumerateFiles("*", everything).Sum(BytesOf) : 0;
            while (directory is { Exists: false, Parent: { } parent })
            {
                directory = parent;
            }

            var disk = SystemFiles.Space(directory.FullName);
            return Of(disk.TotalBytes, disk.FreeBytes, ownBytes);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Opening the directory reports the cause.
            return 0;
        }
    }

    // The store is open, and may have deleted the file since it was listed.
    private static long BytesOf(FileInfo file) => file.Exists ? file.Length : 0;
}
