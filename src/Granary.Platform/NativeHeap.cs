namespace Granary.Platform;

/// <summary>
/// Tunes the C allocator for RocksDB. By default glibc uses per-thread arenas, up to eight per CPU, and memory freed in one arena is not available to the
/// others. Under heavy writes and deletions, the process then holds three times the memory that it uses. glibc also retains the blocks of a flushed memtable
/// whenever a small allocation lies after them.
/// </summary>
public static class NativeHeap
{
    // glibc's mallopt parameter numbers.
    private const int ArenaMax = -8;
    private const int MapThreshold = -3;

    private const int Arenas = 1;

    // Blocks of at least this size are mapped directly, and returned to the system when freed. Memtable blocks are 1 MiB.
    private const int MappedBytes = 512 << 10;

    private static readonly Lazy<bool> IsBound = new(Bind);

    /// <summary>
    /// Makes all threads share one arena, and returns large blocks to the system. The environment variables MALLOC_ARENA_MAX and MALLOC_MMAP_THRESHOLD_ take
    /// precedence. Call this first in a process: existing arenas remain, and once there are many, glibc no longer checks the limit.
    /// </summary>
    public static void Share() => _ = IsBound.Value;

    /// <summary>Returns the free pages within the heap to the system. Only glibc needs and supports that.</summary>
    public static void Trim()
    {
        if (OperatingSystem.IsLinux() && !SystemLibraries.IsMusl)
        {
            _ = Libc.TrimHeap(0);
        }
    }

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
            _ = Libc.SetAllocatorOption(option, value);
        }
    }
}
