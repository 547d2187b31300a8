using System.Text;
using Granary.Platform;

namespace Granary.Settings;

/// <summary>
/// Checks that the resource limits of this process are sufficient. It runs first and uses only the runtime's core library, because no other can be loaded when
/// file descriptors are scarce.
/// </summary>
internal static class ProcessLimits
{
    private const int MinStoreFiles = 512;
    private const int MaxStoreFiles = 16384;

    // The store keeps at least 512 files open, the program itself some 250, and there is the log.
    private const long OwnFiles = 800;

    // The rest is for connections.
    private const long LeastFiles = 1024;

    private const long LeastThreads = 256;

    // The runtime reserves far more addresses than it uses.
    private const long LeastAddressSpace = 64L << 30;

    private const long LeastMemory = 128L << 20;

    /// <summary>How many files may be open; 0 where it is not known or there is no limit.</summary>
    public static long OpenFiles => SystemLimits.OpenFiles is not SystemLimits.Unlimited and var files ? files : 0;

    /// <summary>The number of file descriptors that remain for connections.</summary>
    public static int FilesForConnections => OpenFiles is > 0 and var files
        ? (int)Math.Clamp(files - OwnFiles - (FilesForStore - MinStoreFiles), 1, int.MaxValue)
        : int.MaxValue;

    /// <summary>The number of files that the store may keep open.</summary>
    public static int FilesForStore => (int)Math.Clamp(OpenFiles / 8, MinStoreFiles, MaxStoreFiles);

    /// <summary>Describes the insufficient limit and how to raise it; null if all limits are sufficient.</summary>
    public static string? Check()
    {
        var files = SystemLimits.OpenFiles;
        if (files < LeastFiles)
        {
            return $"at most {files} files may be open, and {LeastFiles} are needed: raise the limit (ulimit -n, or LimitNOFILE= of a systemd unit)";
        }

        var threads = SystemLimits.Threads;
        if (threads < LeastThreads)
        {
            return $"at most {threads} processes and threads may run, and {LeastThreads} are needed: raise the limit (ulimit -u, TasksMax= of a systemd unit, or --pids-limit of a container)";
        }

        var addresses = SystemLimits.AddressSpaceBytes;
        if (addresses < LeastAddressSpace)
        {
            return $"the address space is limited to {addresses >> 20} MiB, which says nothing of the memory in use: lift that limit (ulimit -v unlimited), and limit the memory by a control group or by DOTNET_GCHeapHardLimit (bytes, hexadecimal, without 0x)";
        }

        var memory = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        return memory < LeastMemory ? $"{memory >> 20} MiB of memory may be used, and {LeastMemory >> 20} are needed: raise the limit" : null;
    }

    /// <summary>Writes a line to standard error, in the form that the arguments or the environment want the log to have.</summary>
    public static void Report(string shortage, string[] args)
    {
        var isJson = Environment.GetEnvironmentVariable("ETCD_LOG_FORMAT") == "json";
        for (var i = 0; i < args.Length; i++)
        {
            isJson |= args[i] is "--log-format=json" or "-log-format=json"
                || (args[i] is "--log-format" or "-log-format" && i + 1 < args.Length && args[i + 1] == "json");
        }

        SystemConsole.WriteError(Encoding.UTF8.GetBytes(FatalLine(shortage, isJson)));
    }

    /// <summary>Formats a line of the log without a logger. The message must need no escaping.</summary>
    public static string FatalLine(string message, bool isJson) =>
        isJson ? $"{{\"LogLevel\":\"Critical\",\"Category\":\"Granary\",\"Message\":\"{message}\"}}\n" : $"granary: {message}\n";
}
