using System.Runtime.InteropServices;

namespace Granary.Server;

/// <summary>Makes all new files private, including RocksDB's. It affects the whole process, so only the <c>granary</c> executable calls it.</summary>
internal static class ProcessUmask
{
    // Octal 077: no permission for the group or for others.
    private const uint OthersMask = 0x3F;

    public static void Restrict()
    {
        if (!OperatingSystem.IsWindows())
        {
            _ = SetMask(OthersMask);
        }
    }

    [DllImport("libc", EntryPoint = "umask")]
    private static extern uint SetMask(uint mask);
}
