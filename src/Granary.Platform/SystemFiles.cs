using System.Diagnostics.CodeAnalysis;
using Microsoft.Win32.SafeHandles;

namespace Granary.Platform;

/// <summary>The file operations that differ between systems. Each throws <see cref="IOException"/> on a failure.</summary>
[SuppressMessage("ApiDesign", "RS0030", Justification = "These renames are banned in turn.")]
public static class SystemFiles
{
    private const int WindowsSharingViolation = unchecked((int)0x80070020);

    /// <summary>Whether a directory can be renamed or deleted while a file in it is open.</summary>
    public static bool CanMoveDirectoryInUse => !OperatingSystem.IsWindows();

    /// <summary>Writes a file through all caches to the disk.</summary>
    /// <param name="name">Describes the file in the error.</param>
    /// <param name="dataOnly">Whether its timestamps may be left out, which is faster.</param>
    public static void Flush(SafeFileHandle file, string name, bool dataOnly)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsFiles.Flush(file, name);
        }
        else
        {
            UnixFiles.Flush(file, name, dataOnly);
        }
    }

    /// <summary>Writes a directory's entries to the disk.</summary>
    /// <param name="mayBeDenied">Whether to do nothing if this user may not open the directory.</param>
    public static void FlushDirectory(string directory, bool mayBeDenied)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsFiles.FlushDirectory(directory, mayBeDenied);
        }
        else
        {
            UnixFiles.FlushDirectory(directory, mayBeDenied);
        }
    }

    /// <summary>Renames a file, which may be open with <see cref="FileShare.Delete"/>. Windows does not replace an open file.</summary>
    public static void Rename(string path, string newPath, bool overwrite)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsFiles.Rename(path, newPath, overwrite);
        }
        else
        {
            File.Move(path, newPath, overwrite);
        }
    }

    /// <seealso cref="CanMoveDirectoryInUse"/>
    public static void RenameDirectory(string path, string newPath)
    {
        if (OperatingSystem.IsWindows())
        {
            WindowsFiles.Rename(path, newPath, overwrite: false);
        }
        else
        {
            Directory.Move(path, newPath);
        }
    }

    // Avoids fstat, which also reads the timestamps. Since Linux 6.13 the next write then updates them, and its flush takes 50% longer.
    public static long Length(SafeFileHandle file) => !OperatingSystem.IsLinux() ? RandomAccess.GetLength(file)
        : Libc.Seek(file, 0, Libc.FromEnd) is >= 0 and var end ? end
        : throw SystemCall.Failure("lseek", "a file");

    /// <summary>The size of the disk that holds a directory, and how much of it this process may still use.</summary>
    /// <remarks>Both are at most a pebibyte. A file system without a size has the size 0, and a pebibyte of free space.</remarks>
    public static (long FreeBytes, long TotalBytes) Space(string directory)
    {
        if (OperatingSystem.IsWindows())
        {
            return Bounded(WindowsFiles.Space(directory));
        }

        var disk = new DriveInfo(directory);
        return Bounded((OrMaximum(() => disk.AvailableFreeSpace), OrMaximum(() => disk.TotalSize)));

        static long OrMaximum(Func<long> measure)
        {
            try
            {
                return measure();
            }
            catch (OverflowException)
            {
                return long.MaxValue;
            }
        }
    }

    /// <summary>Whether a file could not be opened because it is already open with <see cref="FileShare.None"/>.</summary>
    public static bool IsLocked(IOException exception) =>
        exception.HResult == (OperatingSystem.IsWindows() ? WindowsSharingViolation : Libc.WouldBlock);

    // An elastic file system reports 8 EiB or more. That is negative as a signed number, or overflows in the first sum.
    internal static (long FreeBytes, long TotalBytes) Bounded((long FreeBytes, long TotalBytes) reported)
    {
        const long MaxBytes = 1L << 50;
        return reported == (0, 0) ? (MaxBytes, 0) : (Bound(reported.FreeBytes), Bound(reported.TotalBytes));

        static long Bound(long bytes) => bytes is < 0 or > MaxBytes ? MaxBytes : bytes;
    }
}
