using System.Globalization;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Benchmarks.Load;

/// <summary>Measures and frees the disk space of a server.</summary>
internal static class ServerDisk
{
    /// <summary>The size of a server's data directory. The server may delete files meanwhile.</summary>
    public static double Megabytes(Server server) => new DirectoryInfo(server.DataDirectory)
        .EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Exists ? file.Length : 0) / (double)(1 << 20);

    /// <summary>The allocated blocks of a server's data directory, which include preallocated space and no holes.</summary>
    public static async Task<double> AllocatedMegabytes(Server server, CancellationToken cancellationToken)
    {
        // If a file is deleted meanwhile, du fails but still prints the total.
        var run = await Tool.End(Tool.Start("du", ["-sk", server.DataDirectory]), cancellationToken);
        return double.Parse(run.Output.Split('\t')[0], CultureInfo.InvariantCulture) / 1024;
    }

    /// <summary>Writes back the page cache, and returns what the machine has sent to its disks.</summary>
    /// <remarks>A process's own count is too high: each change of a cached file counts the whole folio, of 64 KiB or more.</remarks>
    public static async Task<double> MachineWrittenMegabytes(CancellationToken cancellationToken)
    {
        const string Name = "pgpgout ";
        await Tool.End(Tool.Start("sync", []), cancellationToken);
        var line = File.ReadLines("/proc/vmstat").First(static line => line.StartsWith(Name, StringComparison.Ordinal));
        return double.Parse(line[Name.Length..], CultureInfo.InvariantCulture) / 1024;
    }

    /// <summary>Compacts all history, and waits until it has been removed.</summary>
    public static async Task Compact(Server server, CancellationToken cancellationToken)
    {
        var kv = new KV.KVClient(server.Channel);
        var put = await kv.PutAsync(new() { Key = ByteString.CopyFromUtf8("compact_rev_key") }, cancellationToken: cancellationToken);
        await kv.CompactAsync(new() { Revision = put.Header.Revision, Physical = true }, cancellationToken: cancellationToken);
    }
}
