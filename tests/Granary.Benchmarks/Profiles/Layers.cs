using System.Text.RegularExpressions;

namespace Granary.Benchmarks.Profiles;

/// <summary>The parts of the server that its processor time is told by.</summary>
internal static partial class Layers
{
    /// <summary>Threads without work that look for some before they sleep.</summary>
    public const string Looking = "threads that look for work";

    private const string Else = "thread pool, system";

    // What a whole call stack is told by, wherever in it the frame is: the first that fits.
    private static readonly (string Frame, string Layer)[] Calls =
    [
        ("LowLevelLifoSemaphore", Looking),
        ("rocksdb_get", "RocksDB: looking up pairs"),
        ("rocksdb_write", "RocksDB: taking changes"),
        ("librocksdb.so", "RocksDB: snapshots, cursors"),
    ];

    // Else the innermost frame decides that is of one of these assemblies; those of the system are on behalf of their callers.
    private static readonly (string Assembly, string Layer)[] Assemblies =
    [
        ("Granary.Storage", "replica"),
        ("Granary.Log", "log"),
        ("Granary.Mvcc", "evaluation"),
        ("Granary.Grains", "grains"),
        ("granary", "facade"),
        ("Granary.Protos", "messages"),
        ("Google.Protobuf", "messages"),
        ("Granary.Streams", "Orleans"),
        ("Orleans", "Orleans"),
        ("Grpc", "gRPC"),
        ("Microsoft.AspNetCore", "Kestrel, HTTP/2"),
        ("System.Net", "sockets"),
        ("OpenTelemetry", "metrics"),
        ("System.Diagnostics", "metrics"),
    ];

    /// <param name="thread">The name of the thread.</param>
    /// <param name="frames">Its call stack as perf prints it, the innermost frame first.</param>
    public static string Of(string thread, IReadOnlyList<string> frames)
    {
        if (thread.StartsWith("rocksdb:", StringComparison.Ordinal))
        {
            return "RocksDB: writing and rewriting files";
        }

        foreach (var (part, layer) in Calls)
        {
            if (frames.Any(frame => frame.Contains(part, StringComparison.Ordinal)))
            {
                return layer;
            }
        }

        if (thread == ".NET Tiered Com" || frames.Any(static frame => frame.Contains("libclrjit.so", StringComparison.Ordinal)))
        {
            return "compiling";
        }

        if (thread is ".NET BGC" || (frames.Count > 0 && frames[0].Contains("libcoreclr.so", StringComparison.Ordinal)))
        {
            return "runtime: memory, calls";
        }

        foreach (var frame in frames)
        {
            if (AssemblyOf(frame) is { } assembly
                && Array.Find(Assemblies, known => assembly.StartsWith(known.Assembly, StringComparison.Ordinal)).Layer is { } layer)
            {
                return layer;
            }
        }

        return Else;
    }

    /// <summary>Where a managed frame is from: compiled at run time it names its assembly, compiled ahead it lies in the assembly's file.</summary>
    private static string? AssemblyOf(string frame) =>
        DeclaringAssembly().Match(frame) is { Success: true } compiled ? compiled.Groups[1].Value
        : AssemblyFile().Match(frame) is { Success: true } file ? file.Groups[1].Value
        : null;

    [GeneratedRegex(@"\[([\w.]+)\] [^\]]*::")]
    private static partial Regex DeclaringAssembly();

    [GeneratedRegex(@"/([\w.]+)\.dll\)$")]
    private static partial Regex AssemblyFile();
}
