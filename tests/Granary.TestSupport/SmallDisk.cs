using System.Runtime.InteropServices;

namespace Granary.TestSupport;

/// <summary>
/// A small in-memory file system, mounted on an unused directory. A test can fill it and free the space again. Requires root.
/// </summary>
public sealed class SmallDisk : IDisposable
{
    private const int Lazily = 2;
    private const ulong Remount = 32;

    private readonly string _directory;

    private SmallDisk(string directory) => _directory = directory;

    private string Filler => Path.Combine(_directory, "filler");

    public long FreeBytes => new DriveInfo(_directory).AvailableFreeSpace;

    /// <exception cref="InvalidOperationException">The file system could not be mounted.</exception>
    public static SmallDisk Over(string directory, long mebibytes)
    {
        Needs.Use(Need.Mounts);
        if (Mount("tmpfs", directory, "tmpfs", 0, $"size={mebibytes}m") != 0)
        {
            throw new InvalidOperationException($"no tmpfs could be mounted, which takes root's rights: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        return new SmallDisk(directory);
    }

    /// <summary>Fills the disk with a file that is not the server's, leaving at most the given number of bytes free.</summary>
    public void Fill(long leaving)
    {
        var block = new byte[256 << 10];
        using var file = new FileStream(Filler, FileMode.Append);
        try
        {
            // The server writes concurrently, so the free space is checked before each block.
            while (FreeBytes - leaving is > 0 and var tooMuch)
            {
                file.Write(block, 0, (int)Math.Min(block.Length, tooMuch));
                file.Flush();
            }
        }
        catch (IOException)
        {
            // The disk is full: the server took the remaining space first.
        }
    }

    /// <summary>Changes the size. Only the files take memory.</summary>
    public void Resize(int mebibytes)
    {
        if (Mount("tmpfs", _directory, "tmpfs", Remount, $"size={mebibytes}m") != 0)
        {
            throw new InvalidOperationException($"{_directory} could not be resized: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    public void Free() => File.Delete(Filler);

    // The server may still be running on this disk.
    public void Dispose()
    {
        if (Unmount(_directory, Lazily) != 0)
        {
            throw new InvalidOperationException($"{_directory} could not be unmounted: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    [DllImport("libc", EntryPoint = "mount", SetLastError = true)]
    private static extern int Mount(string source, string target, string type, ulong flags, string data);

    [DllImport("libc", EntryPoint = "umount2", SetLastError = true)]
    private static extern int Unmount(string target, int flags);
}
