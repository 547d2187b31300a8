using System.Net;
using System.Net.Sockets;

namespace Granary.Replication;

/// <summary>
/// Distinguishes a silo whose process has exited from one that is slow or paused, whose kernel still accepts connections.
/// </summary>
public static class SiloPorts
{
    public static async Task<bool> AcceptsConnection(IPEndPoint silo, TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout);
        try
        {
            using var socket = new Socket(silo.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(silo, deadline.Token);
            return true;
        }
        catch (Exception exception) when (exception is SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}
