using Granary.Files;
using Microsoft.Win32.SafeHandles;

namespace Granary.Log.Segments;

/// <summary>Locks a directory for one open log at a time. The operating system releases the lock when the process exits.</summary>
public sealed class DirectoryLock : IDisposable
{
    /// <summary>The name of the lock file in the directory.</summary>
    public const string FileName = "lock";

    // The error codes for a file that is already locked: EWOULDBLOCK on Linux and macOS, ERROR_SHARING_VIOLATION on Windows.
    private const int HeldOnLinux = 11;
    private const int HeldOnMac = 35;
    private const int HeldOnWindows = unchecked((int)0x80070020);

    private readonly SafeFileHandle _handle;

    private DirectoryLock(SafeFileHandle handle) => _handle = handle;

    /// <exception cref="LogInUseException">The directory is already locked.</exception>
    public static DirectoryLock Take(string directory)
    {
        try
        {
            var path = Path.Combine(directory, FileName);
            var isNew = !File.Exists(path);
            var handle = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            if (isNew)
            {
                PrivateFiles.Restrict(path);
            }

            return new DirectoryLock(handle);
        }
        catch (IOException e) when (e.HResult is HeldOnLinux or HeldOnMac or HeldOnWindows)
        {
            throw new LogInUseException(directory, e);
        }
    }

    public void Dispose() => _handle.Dispose();
}
