namespace Granary.TestSupport;

/// <summary>A control group with a memory limit, below that of this process. It needs root.</summary>
public sealed class MemoryLimit : IDisposable
{
    private readonly string _directory;

    /// <exception cref="IOException">The memory controller is not available below this process's control group.</exception>
    public MemoryLimit(long bytes)
    {
        var (parent, isVersion1) = ControlGroups.OfThisProcess("memory");
        var limit = isVersion1 ? "memory.limit_in_bytes" : "memory.max";
        _directory = ControlGroups.Create(parent, limit);
        File.WriteAllText(Path.Combine(_directory, limit), $"{bytes}");
    }

    /// <summary>A value for <see cref="Server.Launcher"/>.</summary>
    public string[] Launcher => ["sh", "-c", "echo $$ >\"$0\" && exec \"$@\"", Path.Combine(_directory, ControlGroups.Processes)];

    /// <summary>Its processes must have exited.</summary>
    public void Dispose() => Directory.Delete(_directory);
}
