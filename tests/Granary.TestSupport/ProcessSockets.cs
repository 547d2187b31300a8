namespace Granary.TestSupport;

/// <summary>Finds the TCP sockets of a process.</summary>
public static class ProcessSockets
{
    private const string Listening = "0A";

    public static HashSet<int> ListeningPorts(int processId) => Ports(processId, $" {Listening} ", static fields => fields[3] == Listening);

    /// <summary>The local ports of a process's TCP connections to a port. It reads the kernel's whole table, which is slow.</summary>
    public static HashSet<int> PortsTo(int processId, int remotePort)
    {
        var remote = $":{remotePort:X4}";
        return Ports(processId, remote, fields => fields[2].EndsWith(remote, StringComparison.Ordinal));
    }

    private static HashSet<int> Ports(int processId, string text, Func<string[], bool> matches)
    {
        try
        {
            var sockets = Directory.EnumerateFileSystemEntries($"/proc/{processId}/fd").Select(static path => new FileInfo(path).LinkTarget).ToHashSet();
            return ((string[])["/proc/net/tcp", "/proc/net/tcp6"]).Where(File.Exists).SelectMany(File.ReadLines)
                .Where(line => line.Contains(text, StringComparison.Ordinal))
                .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .Where(fields => matches(fields) && sockets.Contains($"socket:[{fields[9]}]"))
                .Select(static fields => Convert.ToInt32(fields[1][^4..], 16))
                .ToHashSet();
        }
        catch (IOException)
        {
            // The process has exited.
            return [];
        }
    }
}
