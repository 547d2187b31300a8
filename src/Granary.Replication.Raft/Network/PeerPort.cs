using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>Listens for other members, and shares the port between Raft and Orleans by the first bytes of each connection.</summary>
/// <remarks>
/// The server owns the port, and lends it to the default store's member. It is open only while that member runs, because a refused
/// connection shows the other members immediately that it is down. A connection's hello selects the store.
/// </remarks>
/// <param name="otherProtocol">Receives the connections that are not Raft's. Unless it returns true, the socket is closed.</param>
public sealed class PeerPort(IEnumerable<IPEndPoint> endpoints, Func<Socket, bool>? otherProtocol = null) : IDisposable
{
    // Orleans starts with a short little-endian length, and TLS with a record type and a version. In both, the second byte differs from the preface's.
    private const int DistinctiveBytes = 2;

    private static readonly TimeSpan FirstBytesTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(10);

    private readonly List<Socket> _listeners = [];
    private readonly ConcurrentDictionary<Task, byte> _running = new();
    private readonly CancellationTokenSource _stopping = new();
    private volatile PeerServer? _server;

    internal bool IsOpen => _listeners.Count > 0;

    internal NamedPeerServers Named { get; } = new();

    /// <summary>Null until this process hosts named stores, and on a witness.</summary>
    internal IStoreHosting? Hosting { get; set; }

    public void Dispose() => _stopping.Dispose();

    /// <summary>Binds the endpoints, unless the member has done so while it waited at its first start.</summary>
    /// <exception cref="EngineFailedException">An endpoint cannot be bound.</exception>
    internal void Open()
    {
        if (IsOpen)
        {
            return;
        }

        foreach (var endpoint in endpoints)
        {
            var listener = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            _listeners.Add(listener);
            try
            {
                if (endpoint.Address.Equals(IPAddress.IPv6Any))
                {
                    listener.DualMode = true;
                }

                listener.Bind(endpoint);
                listener.Listen();
            }
            catch (SocketException exception)
            {
                _listeners.ForEach(static socket => socket.Dispose());
                throw new EngineFailedException($"cannot listen for peers on {endpoint}: {exception.Message}. Each member needs its own --listen-peer-urls");
            }
        }
    }

    /// <summary>Stops listening, and ends Raft's connections.</summary>
    internal async Task Close()
    {
        await _stopping.CancelAsync();
        _listeners.ForEach(static listener => listener.Dispose());
        while (!_running.IsEmpty)
        {
            await Task.WhenAll(_running.Keys).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        }
    }

    /// <summary>Passes all further connections to a server.</summary>
    internal void Start(PeerServer server)
    {
        if (Interlocked.Exchange(ref _server, server) is null)
        {
            _listeners.ForEach(listener => Track(Task.Run(() => Accept(listener))));
        }
    }

    private void Track(Task task)
    {
        _running.TryAdd(task, 0);
        _ = task.ContinueWith(ended => _running.TryRemove(ended, out _), TaskScheduler.Default);
    }

    private async Task Accept(Socket listener)
    {
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                var socket = await listener.AcceptAsync(_stopping.Token);
                Track(Task.Run(() => Route(socket, _server!)));
            }
            catch (SocketException)
            {
                // The connection was reset, or the process is out of file descriptors.
                await Task.Delay(RetryInterval, _stopping.Token);
            }
        }
    }

    private async Task Route(Socket socket, PeerServer server)
    {
        var isTaken = false;
        try
        {
            socket.NoDelay = true;

            // Ends a connection whose other side has vanished without closing it.
            TcpKeepAlive.Enable(socket);
            if (await IsRaft(socket))
            {
                await Serve(socket, server);
            }
            else
            {
                isTaken = otherProtocol?.Invoke(socket) is true;
            }
        }
        catch (Exception exception) when (PeerConnection.IsFailure(exception))
        {
            // The connecting member reports it.
        }
        finally
        {
            if (!isTaken)
            {
                socket.Dispose();
            }
        }
    }

    private async Task Serve(Socket socket, PeerServer server)
    {
        using var handshake = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        handshake.CancelAfter(HandshakeTimeout);
        using var connection = await PeerConnection.Accept(socket, server.Gate.Security, handshake.Token);
        await (connection.Remote switch
        {
            { IsOfNamedStore: true } => Named.Serve(connection, handshake.Token),
            { Relay: not null } => ServeRelayed(connection, server.Gate, handshake.Token),
            _ => server.Serve(connection, handshake.Token, _stopping.Token),
        });
    }

    private async Task ServeRelayed(PeerConnection connection, IPeerAdmission gate, CancellationToken handshake)
    {
        var client = connection.Remote.Relay;
        if (gate.Check(connection.Remote) != Refusal.None || Hosting is not { } hosting || !hosting.Serves(client.StoreId))
        {
            await connection.Send(gate.NewHello(Refusal.StoreNotOpen), handshake);
            return;
        }

        await connection.Send(gate.NewHello(), handshake);
        await hosting.ServeRelayed(connection.Remote.MemberId, client, connection, _stopping.Token);
    }

    private async Task<bool> IsRaft(Socket socket)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        deadline.CancelAfter(FirstBytesTimeout);
        var start = new byte[DistinctiveBytes];
        for (int count; (count = await socket.ReceiveAsync(start, SocketFlags.Peek, deadline.Token)) < start.Length;)
        {
            await (count > 0 ? Task.Delay(RetryInterval, deadline.Token) : throw new EndOfStreamException());
        }

        return PeerConnection.Preface.StartsWith(start);
    }
}
