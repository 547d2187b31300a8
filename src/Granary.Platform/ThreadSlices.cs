using System.Runtime.InteropServices;

namespace Granary.Platform;

/// <summary>The time slices of Linux's scheduler, from version 6.12 on. A thread that wakes preempts one with a longer slice.</summary>
public static class ThreadSlices
{
    private const ulong LongNanoseconds = 20_000_000;

    // SCHED_FLAG_RESET_ON_FORK: threads that this one starts get the usual slice.
    private const ulong NotInherited = 1;

    // sched_setattr, for which older C libraries have no function. The next number is sched_getattr.
    private static int? SetAttributes => RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => 314,
        Architecture.Arm64 => 274,
        _ => null,
    };

    /// <summary>Gives the calling thread a long slice. Unlike a lower priority, that keeps its share of a busy CPU.</summary>
    public static unsafe void Lengthen()
    {
        var attributes = default(Attributes);
        if (OperatingSystem.IsLinux() && SetAttributes is { } set && Libc.Call(set + 1, 0, (nint)(&attributes), sizeof(Attributes), 0) == 0
            && attributes is { Policy: 0, Nice: >= 0 })
        {
            // If that is not permitted, scans only delay other work a little more.
            attributes = attributes with { Flags = NotInherited, Runtime = LongNanoseconds };
            _ = Libc.Call(set, 0, (nint)(&attributes), 0, 0);
        }
    }

    private readonly record struct Attributes(
        uint Size, uint Policy, ulong Flags, int Nice, uint Priority, ulong Runtime, ulong Deadline, ulong Period);
}
