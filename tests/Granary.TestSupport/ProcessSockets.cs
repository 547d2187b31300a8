namespace Granary.TestSupport;

/// <summary>Finds the process behind a loopback connection.</summary>
internal static class ProcessSockets
{
    /// <summary>Whether a process has the TCP socket with the given local and remote port.</summary>
    public static bool IsOwner(int processId, int localPort, int remotePort)
    {
        try
        {
            var sockets = Directory.EnumerateFileSystemEntries($"/proc/{processId}/fd").Select(static path => new FileInfo(path).LinkTarget).ToHashSet();
            return ((string[])["/proc/net/tcp", "/proc/net/tcp6"]).Where(File.Exists).SelectMany(File.ReadLines)
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .Any(fields => fields[1].EndsWith($":{localPort:X4}", StringComparison.Ordinal) && fields[2].EndsWith($":{remotePort:X4}", StringComparison.Ordinal)
                    && sockets.Contains($"socket:[{fields[9]}]"));
        }
        catch (IOException)
        {
            // The process has exited.
            return false;
        }
    }
}
