using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Granary.Server.Hosting;

/// <summary>
/// How much is allocated between two garbage collections. Where the runtime does not know the processor's caches it takes 6 MiB. A few hundred requests in flight
/// hold about as much: most of it survives, is moved, and soon the whole heap is collected.
/// </summary>
internal static class ManagedHeap
{
    private const string Setting = "DOTNET_GCgen0size";

    // With one of these it stays as it is: a size that is given, or a tool that waits for this very start of the runtime.
    private static readonly string[] Obstacles = [Setting, "COMPlus_GCgen0size", "DOTNET_DiagnosticPorts"];

    private const long Bytes = 16L << 20;

    // Of a small machine's memory.
    private const int LeastShare = 16;

    /// <summary>
    /// Gives requests in flight room, unless the environment says how much there is. The runtime reads that only there, and when it begins: so the program
    /// begins again, in the same process. It goes on as it is where that cannot be. To be called before anything else is done.
    /// </summary>
    /// <param name="args">What the program was called with.</param>
    public static void MakeRoom(string[] args)
    {
        if (!OperatingSystem.IsLinux() || Debugger.IsAttached || Obstacles.Any(static name => Environment.GetEnvironmentVariable(name) is not null))
        {
            return;
        }

        try
        {
            // By its own name, which is what the system shows.
            var program = File.ResolveLinkTarget("/proc/self/exe", returnFinalTarget: false)!.FullName;
            var line = File.ReadAllText("/proc/self/cmdline").Split('\0');
            string?[] arguments = [.. line[..^1], null];
            var own = line.Length - 1 - args.Length;
            if (own is not 1 && !(own is 2 && line[1].EndsWith(".dll", StringComparison.Ordinal)))
            {
                // An emulator has put something before it, or it was called in a way of its own.
                return;
            }

            var bytes = Math.Min(Bytes, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / LeastShare);
            if (SetVariable(Setting, bytes.ToString("x", CultureInfo.InvariantCulture), 1) == 0)
            {
                // The runtime would not listen for dotnet-trace and its like where it has listened before.
                foreach (var socket in Directory.GetFiles(Path.GetTempPath(), $"dotnet-diagnostic-{Environment.ProcessId}-*-socket"))
                {
                    File.Delete(socket);
                }

                _ = BeginAgain(program, arguments);
            }
        }
        catch (IOException)
        {
            // There is no /proc.
        }
        catch (UnauthorizedAccessException)
        {
        }
    }

    [DllImport("libc", EntryPoint = "setenv")]
    private static extern int SetVariable(string name, string value, int overwrites);

    // Returns only if it fails. The last argument is null.
    [DllImport("libc", EntryPoint = "execv")]
    private static extern int BeginAgain(string path, string?[] arguments);
}
