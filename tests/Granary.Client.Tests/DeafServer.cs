using System.Net;
using System.Net.Sockets;

namespace Granary.Client.Tests;

/// <summary>A port that never accepts and whose backlog is full, so a new connection hangs.</summary>
internal sealed class DeafServer : IDisposable
{
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly List<Socket> _queue = [];

    public DeafServer(CancellationToken stop)
    {
        _socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _socket.Listen(1);
        for (var i = 0; i < 4; i++)
        {
            _queue.Add(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
            _ = _queue[i].ConnectAsync(_socket.LocalEndPoint!, stop).AsTask().ContinueWith(static _ => { }, TaskScheduler.Default);
        }
    }

    public string Address => $"http://{_socket.LocalEndPoint}";

    public void Dispose()
    {
        _queue.ForEach(static socket => socket.Dispose());
        _socket.Dispose();
    }
}
