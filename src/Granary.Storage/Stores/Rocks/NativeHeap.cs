using System.Runtime.InteropServices;

namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// How the C library gives memory to RocksDB. By itself glibc has arenas for each thread, up to eight per processor, and what one thread frees
/// no other gets: while much is written and removed, three times as much is taken from the system as is in use. It also keeps the blocks of a memtable
/// that has been flushed, wherever something small lies behind them.
/// </summary>
public static class NativeHeap
{
    // glibc's numbers for its options.
    private const int ArenaMax = -8;
    private const int MapThreshold = -3;

    private const int Arenas = 1;

    // A block of this size comes straight from the system, and goes back when it is freed. Those of a memtable have 1 MiB.
    private const int MappedBytes = 512 << 10;

    private static readonly Lazy<bool> IsBound = new(Bind);

    /// <summary>
    /// Has all threads share what is freed, and large blocks go back to the system. MALLOC_ARENA_MAX and MALLOC_MMAP_THRESHOLD_ in the environment say otherwise.
    /// To be called as the first thing in a process: an arena that is there stays, and once there are very many the bound is no longer looked at.
    /// </summary>
    public static void Share() => _ = IsBound.Value;

    private static bool Bind()
    {
        if (!OperatingSystem.IsLinux())
        {
            return false;
        }

        try
        {
            SetUnless("MALLOC_ARENA_MAX", ArenaMax, Arenas);
            SetUnless("MALLOC_MMAP_THRESHOLD_", MapThreshold, MappedBytes);
            return true;
        }
        catch (EntryPointNotFoundException)
        {
            // musl has no such options.
            return false;
        }
    }

    private static void SetUnless(string variable, int option, int value)
    {
        if (Environment.GetEnvironmentVariable(variable) is null)
        {
            _ = SetOption(option, value);
        }
    }

    [DllImport("libc", EntryPoint = "mallopt")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int SetOption(int option, int value);
}
