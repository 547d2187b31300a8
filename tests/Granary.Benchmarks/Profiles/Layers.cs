namespace Granary.Benchmarks.Profiles;

/// <summary>Attributes the native server's CPU samples to layers. Its symbols are in granary.dbg, next to the program.</summary>
internal static class Layers
{
    /// <summary>Idle threads that spin for work before they sleep.</summary>
    public const string Looking = "spinning threads";

    private const string Else = "thread pool, system";

    // Frames that determine the layer wherever they are in the call stack. The first match wins.
    private static readonly (string Frame, string Layer)[] Calls =
    [
        ("LowLevelLifoSemaphore", Looking),
        ("rocksdb_get", "RocksDB: lookups"),
        ("rocksdb_write", "RocksDB: inserts"),
        ("librocksdb.so", "RocksDB: snapshots, cursors"),
    ];

    // Name prefixes of the runtime's functions other than the garbage collector: allocation, write barriers and call dispatch.
    private static readonly string[] Runtime = ["Rh", "S_P_CoreLib_System_Runtime_TypeCast", "S_P_CoreLib_System_Runtime_CachedInterfaceDispatch"];

    // Otherwise the innermost frame from one of these assemblies determines the layer. A symbol starts with its assembly's name, and the first prefix that matches
    // wins. Frames of other assemblies count toward their callers.
    private static readonly (string Assembly, string Layer)[] Assemblies =
    [
        ("Granary_Storage", "replica"),
        ("Granary_Log", "record log"),
        ("Granary_Replication_Postgres", "PostgreSQL log"),
        ("Npgsql", "PostgreSQL log"),
        ("Granary_Replication", "commit log"),
        ("Granary_Mvcc", "evaluation"),
        ("Granary_Grains", "grains"),
        ("Granary_Api", "API services"),
        ("Granary_Gateway", "JSON gateway"),
        ("Granary_Hosting", "hosting, gRPC transport"),
        ("granary", "hosting, gRPC transport"),
        ("Granary_Console", "metrics"),
        ("Granary_Protos", "protobuf messages"),
        ("Google_Protobuf", "protobuf messages"),
        ("Granary_Streams", "Orleans"),
        ("Orleans", "Orleans"),
        ("Grpc", "gRPC"),
        ("Microsoft_AspNetCore", "Kestrel, HTTP/2"),
        ("System_Net", "sockets"),
        ("OpenTelemetry", "metrics"),
        ("System_Diagnostics", "metrics"),
    ];

    /// <param name="thread">The name of the thread.</param>
    /// <param name="frames">Its call stack as perf prints it, the innermost frame first.</param>
    public static string Of(string thread, IReadOnlyList<string> frames)
    {
        if (thread.StartsWith("rocksdb:", StringComparison.Ordinal))
        {
            return "RocksDB: flushes and compactions";
        }

        foreach (var (part, layer) in Calls)
        {
            if (frames.Any(frame => frame.Contains(part, StringComparison.Ordinal)))
            {
                return layer;
            }
        }

        if (thread is ".NET BGC" || frames.Any(static frame => frame.Contains(" WKS::", StringComparison.Ordinal)) || Runtime.Any(name => IsOf(frames[0], name)))
        {
            return "runtime: memory, calls";
        }

        return frames.Select(static frame => Array.Find(Assemblies, known => IsOf(frame, known.Assembly)).Layer).FirstOrDefault(static layer => layer is not null) ?? Else;
    }

    // A frame is an address, a name and a file.
    private static bool IsOf(string frame, string beginning) => frame.TrimStart().Split(' ', 2) is [_, var name] && name.StartsWith(beginning, StringComparison.Ordinal);
}
