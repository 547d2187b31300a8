using System.Net;
using System.Net.Sockets;

namespace Granary.TestSupport;

/// <summary>Allocates unused loopback ports. Each is allocated only once, even across suites that run concurrently.</summary>
public static class LoopbackPorts
{
    // Below the kernel's ephemeral port range. Otherwise a client could take the port of a server that is restarting.
    private const int First = 20_000;
    private const int Last = 32_000;

    // A server may start listening long after it got its port, or be down for a while. A file reserves the port until this process exits.
    private static readonly string Folder =
        Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), $"granary-test-ports-{Environment.UserName}")).FullName;

    private static readonly List<FileStream> Given = [];

    public static int Take()
    {
        lock (Given)
        {
            while (true)
            {
                var port = Random.Shared.Next(First, Last);
                if (IsFree(port) && Claim(port) is { } claim)
                {
                    Given.Add(claim);
                    return port;
                }
            }
        }
    }

    /// <summary>Reserves a port until the result is disposed. Returns null if it is reserved already.</summary>
    public static FileStream? Claim(int port)
    {
        try
        {
            return new FileStream(Path.Combine(Folder, $"{port}"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException)
        {
            return null;
        }
    }

    private static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
