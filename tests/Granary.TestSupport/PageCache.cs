using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Granary.TestSupport;

/// <summary>Removes the data files of a server that this process has started from Linux's page cache.</summary>
public static partial class PageCache
{
    // POSIX_FADV_DONTNEED and MADV_PAGEOUT
    private const int NotNeeded = 4;
    private const int PageOut = 21;

    // The numbers of pidfd_open and process_madvise, on x86-64 and Arm64.
    private const int OpenProcess = 434;
    private const int AdviseProcess = 440;

    // One call handles less than 2 GiB.
    private const long BytesPerCall = 1 << 30;

    public static void Evict(Server server)
    {
        EvictMapped(server);
        foreach (var path in Directory.GetFiles(server.DataDirectory, "*", SearchOption.AllDirectories))
        {
            // File.OpenHandle would conflict with the server's locks. The server may have deleted the file, and dirty pages would stay.
            using var file = new SafeFileHandle(Open(path, flags: 0), ownsHandle: true);
            if (!file.IsInvalid && (Sync(file) != 0 || Advise(file, offset: 0, length: 0, NotNeeded) != 0))
            {
                throw new IOException($"Cannot evict {path} from the page cache.");
            }
        }
    }

    // posix_fadvise skips the pages that a process has mapped, as etcd maps its database.
    private static unsafe void EvictMapped(Server server)
    {
        using var process = new SafeFileHandle(Call(OpenProcess, server.ProcessId, 0, 0, 0, 0), ownsHandle: true);
        var mappings = File.ReadAllLines($"{server.ProcessDirectory}/maps");
        var range = stackalloc long[2];
        foreach (var mapping in mappings.Where(line => line.Contains(server.DataDirectory, StringComparison.Ordinal)))
        {
            var fields = mapping.Split('-', ' ');
            var end = Convert.ToInt64(fields[1], 16);
            for (range[0] = Convert.ToInt64(fields[0], 16); range[0] < end; range[0] += BytesPerCall)
            {
                range[1] = Math.Min(BytesPerCall, end - range[0]);
                if (Call(AdviseProcess, process.DangerousGetHandle(), (nint)range, 1, PageOut, 0) < 0)
                {
                    Console.Error.WriteLine($"The mapped files of {server.Product} stay in the page cache: evicting them needs root.");
                    return;
                }
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fsync")]
    private static partial int Sync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    private static partial int Advise(SafeFileHandle file, long offset, long length, int advice);

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint Call(nint number, nint first, nint second, nint third, nint fourth, nint fifth);
}
