using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Granary.Platform;

/// <summary>The signals, the exit and the open files of this process.</summary>
public static class SystemProcess
{
    /// <summary>
    /// The signals that ask for a graceful stop. On Windows, SIGQUIT is Ctrl-Break, the only one that a parent can send to a single child.
    /// </summary>
    public static IReadOnlyList<PosixSignal> StopSignals => OperatingSystem.IsWindows()
        ? [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGQUIT]
        : [PosixSignal.SIGINT, PosixSignal.SIGTERM];

    /// <summary>Ends the process without allocating. On Unix no exit handler runs, so none can block it.</summary>
    public static void ExitImmediately(int exitCode)
    {
        if (OperatingSystem.IsWindows())
        {
            Environment.Exit(exitCode);
        }

        Libc.Exit(exitCode);
    }

    /// <summary>Counts the threads on Linux, which limits them; 0 elsewhere.</summary>
    public static long CountThreads() =>
        Directory.Exists("/proc/self/task") ? Directory.EnumerateFileSystemEntries("/proc/self/task").LongCount() : 0;

    /// <summary>Counts the open file descriptors, or the handles on Windows; 0 if that is not possible.</summary>
    public static long CountOpenFiles()
    {
        if (OperatingSystem.IsWindows())
        {
            using var process = Process.GetCurrentProcess();
            return process.HandleCount;
        }

        var descriptors = OperatingSystem.IsLinux() ? "/proc/self/fd" : "/dev/fd";
        return Directory.Exists(descriptors) ? Directory.EnumerateFileSystemEntries(descriptors).LongCount() : 0;
    }
}
