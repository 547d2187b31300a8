using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Granary.Files;

/// <summary>Makes files and their names durable. Every method throws <see cref="IOException"/> if the system reports a failure.</summary>
/// <remarks>
/// .NET's own flush returns normally after a failed fsync on Linux, and its rename does not flush the directory, so BannedSymbols.txt
/// forbids both elsewhere. A failed flush must not be retried, not even after EINTR: the kernel may then treat unwritten pages as clean.
/// Write the file again instead.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0030", Justification = "This class replaces the banned calls.")]
public static partial class DurableFiles
{
    // open(2): read only, not inherited by child processes. These values are the same on every Linux that .NET runs on.
    private const int ReadOnlyCloseOnExec = 0x80000;
    private const int PermissionDenied = 13;

    /// <summary>Writes a file's buffer, and flushes the file to the disk.</summary>
    public static void Flush(FileStream file)
    {
        file.Flush();
        Flush(file.SafeFileHandle, file.Name, dataOnly: false);
    }

    /// <summary>Flushes a file to the disk.</summary>
    /// <param name="file">The open file.</param>
    /// <param name="name">Describes it in the error.</param>
    /// <param name="dataOnly">Whether its timestamps may be left out, which is faster.</param>
    public static void Flush(SafeFileHandle file, string name, bool dataOnly)
    {
        if (!OperatingSystem.IsLinux())
        {
            RandomAccess.FlushToDisk(file);
        }
        else if ((dataOnly ? SyncData(file) : Sync(file)) != 0)
        {
            throw Failure(dataOnly ? "fdatasync" : "fsync", name);
        }
    }

    /// <summary>Makes the creations, renames and removals in a directory durable.</summary>
    public static void FlushDirectory(string directory) => FlushDirectory(directory, mayBeUnreadable: false);

    /// <summary>Flushes and closes a temporary file, and renames it. A crash leaves the old content or all of the new.</summary>
    public static void Replace(string path, FileStream temporary, bool overwrite = true)
    {
        Flush(temporary);
        temporary.Dispose();
        File.Move(temporary.Name, path, overwrite);
        FlushDirectory(ParentOf(path));
    }

    /// <summary>Creates or replaces a private file, by way of a temporary one whose name ends with ".new".</summary>
    public static void Replace(string path, ReadOnlySpan<byte> content)
    {
        using var temporary = PrivateFiles.Open(path + ".new", new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write });
        temporary.Write(content);
        Replace(path, temporary);
    }

    /// <summary>Renames a directory within its parent. Its files must have been flushed.</summary>
    public static void RenameDirectory(string path, string newPath)
    {
        FlushDirectory(path);
        Directory.Move(path, newPath);
        FlushDirectory(ParentOf(newPath));
    }

    /// <summary>Creates a private directory and its missing parents, unless it exists.</summary>
    public static void CreateDirectory(string path)
    {
        var changed = new List<string>();
        for (var missing = path; !Directory.Exists(missing) && ParentOf(missing) != missing; missing = ParentOf(missing))
        {
            changed.Add(ParentOf(missing));
        }

        PrivateFiles.CreateDirectory(path);

        // A user may be allowed to create entries in a directory, but not to open it.
        changed.ForEach(static parent => FlushDirectory(parent, mayBeUnreadable: true));
    }

    private static void FlushDirectory(string directory, bool mayBeUnreadable)
    {
        // On other platforms .NET has no way to flush a directory.
        if (!OperatingSystem.IsLinux())
        {
            return;
        }

        var descriptor = Open(directory, ReadOnlyCloseOnExec);
        if (descriptor >= 0)
        {
            using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
            Flush(handle, directory, dataOnly: false);
        }
        else if (!mayBeUnreadable || Marshal.GetLastPInvokeError() != PermissionDenied)
        {
            throw Failure("open", directory);
        }
    }

    private static string ParentOf(string path) => Path.GetFullPath(Path.Combine(path, ".."));

    private static IOException Failure(string call, string name) =>
        new($"{call} of {name} failed: {Marshal.GetLastPInvokeErrorMessage()}.");

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int SyncData(SafeFileHandle file);
}
