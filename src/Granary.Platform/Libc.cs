using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Granary.Platform;

/// <summary>The C library of 64-bit Linux and macOS.</summary>
/// <remarks>
/// Every Linux constant here is the same on x86-64 and Arm64, with glibc and musl. <c>O_DIRECTORY</c>, <c>O_DIRECT</c> and
/// <c>O_NOFOLLOW</c> are not. <c>open</c> and <c>fcntl</c> must keep two parameters: macOS on Arm64 expects the optional third on the
/// stack, where .NET does not put it.
/// </remarks>
internal static partial class Libc
{
    public const int StandardError = 2;

    // SEEK_END
    public const int FromEnd = 2;

    // EACCES
    public const int PermissionDenied = 13;

    // RLIMIT_NPROC and RLIMIT_AS
    public const int LinuxThreadLimit = 6;
    public const int LinuxAddressSpaceLimit = 9;

    // F_FULLFSYNC
    public const int MacFullSync = 51;

    private const string Library = "libc";

    // O_RDONLY | O_CLOEXEC
    public static int ReadOnlyCloseOnExec => OperatingSystem.IsMacOS() ? 0x1000000 : 0x80000;

    // EWOULDBLOCK
    public static int WouldBlock => OperatingSystem.IsMacOS() ? 35 : 11;

    // RLIMIT_NOFILE
    public static int FileLimit => OperatingSystem.IsMacOS() ? 8 : 7;

    // CLOCK_MONOTONIC_RAW and CLOCK_BOOTTIME: the clock of each system that advances during sleep.
    public static int BootClock => OperatingSystem.IsMacOS() ? 4 : 7;

    [LibraryImport(Library, EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags);

    [LibraryImport(Library, EntryPoint = "fsync", SetLastError = true)]
    public static partial int Sync(SafeFileHandle file);

    [LibraryImport(Library, EntryPoint = "fdatasync", SetLastError = true)]
    public static partial int SyncData(SafeFileHandle file);

    [LibraryImport(Library, EntryPoint = "fcntl", SetLastError = true)]
    public static partial int Control(SafeFileHandle file, int command);

    [LibraryImport(Library, EntryPoint = "lseek", SetLastError = true)]
    public static partial nint Seek(SafeFileHandle file, nint offset, int whence);

    [LibraryImport(Library, EntryPoint = "dup2")]
    public static partial int Duplicate(SafeFileHandle file, int target);

    [LibraryImport(Library, EntryPoint = "_exit")]
    public static partial void Exit(int code);

    [LibraryImport(Library, EntryPoint = "write")]
    public static unsafe partial nint Write(int file, byte* bytes, nint count);

    [LibraryImport(Library, EntryPoint = "umask")]
    public static partial uint SetMask(uint mask);

    [LibraryImport(Library, EntryPoint = "getuid")]
    public static partial uint UserId();

    [LibraryImport(Library, EntryPoint = "getrlimit")]
    public static partial int GetLimit(int resource, out Limit limit);

    [LibraryImport(Library, EntryPoint = "clock_gettime")]
    public static partial int GetTime(int clock, out Time time);

    [LibraryImport(Library, EntryPoint = "mallopt")]
    public static partial int SetAllocatorOption(int option, int value);

    [LibraryImport(Library, EntryPoint = "malloc_trim")]
    public static partial int TrimHeap(nuint keptBytes);

    public readonly record struct Limit(ulong Current, ulong Highest);

    public readonly record struct Time(long Seconds, long Nanoseconds);
}
