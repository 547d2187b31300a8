using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;

namespace Granary.TestSupport;

/// <summary>
/// A loopback TCP proxy between clients and a server. It can cut connections in one or both directions, or slow them down.
/// </summary>
public sealed class TcpProxy : IAsyncDisposable
{
    private const int TricklingBytes = 512;

    private static readonly TimeSpan TricklingPause = TimeSpan.FromMilliseconds(5);

    private readonly TcpListener _listener;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<Link, byte> _links = new();
    private readonly Task _accepting;
    private volatile Wire _wire = Wire.Whole;
    private ImmutableList<int> _silencedProcesses = [];
    private long _bytesBeforeCut;
    private Func<Task>? _whenCut;
    private Task _afterCut = Task.CompletedTask;
    private volatile int _cutsLeft;
    private long _sent;
    private volatile float _loss;
    private int[]? _balanced;
    private int _turn = -1;

    private TcpProxy(int target)
    {
        Target = target;
        Port = LoopbackPorts.Take();
        _listener = new TcpListener(IPAddress.Loopback, Port);
        _listener.Start();
        _accepting = Accept();
    }

    /// <summary>How the proxy treats traffic.</summary>
    public enum Wire
    {
        /// <summary>All data is forwarded.</summary>
        Whole,

        /// <summary>Every connection is closed, and new ones are refused.</summary>
        Cut,

        /// <summary>All data is dropped without closing connections, as when a cable is pulled.</summary>
        Silent,

        /// <summary>Client data is forwarded, and the connection is closed when the server responds.</summary>
        CutAtAnswer,

        /// <summary>Data is forwarded slowly, in small chunks.</summary>
        Trickling,

        /// <summary>
        /// The server sees the end of the stream on existing connections, and their clients notice nothing. New connections work normally.
        /// </summary>
        HalfClosed,
    }

    public int Port { get; }

    /// <summary>The port to which new connections go. Changing it acts like changing a DNS record.</summary>
    public int Target { get; set; }

    /// <summary>The number of connections that were closed with a response in flight.</summary>
    public int AnswersCut { get; private set; }

    /// <summary>Delays the data in both directions. Set it before the first connection.</summary>
    public DelayLine? Delay { get; set; }

    public string Endpoint => $"127.0.0.1:{Port}";

    /// <summary>The number of bytes forwarded from the server to clients.</summary>
    public long Sent => Interlocked.Read(ref _sent);

    /// <summary>The number of connections that <see cref="Cutting"/> has yet to cut.</summary>
    public int CutsLeft => _cutsLeft;

    /// <summary>The number of half-open connections whose remaining end has not been closed.</summary>
    public int HalfOpenCount => _links.Keys.Count(static link => link.IsHalfOpen);

    public static TcpProxy To(int port) => new(port);

    public static TcpProxy To(Server server) => new(new Uri(server.Address).Port);

    /// <summary>A load balancer without health checks, which gives new connections to the servers in turn.</summary>
    public static TcpProxy Balancing(IEnumerable<Server> servers) =>
        new(target: 0) { _balanced = [.. servers.Select(static server => new Uri(server.Address).Port)] };

    /// <summary>A proxy that serves its first connections one at a time and cuts them. Later ones are left intact.</summary>
    /// <param name="server">The target.</param>
    /// <param name="bytesPerConnection">The number of the server's bytes after which a connection is cut.</param>
    /// <param name="cuts">The number of connections to cut.</param>
    /// <param name="whenCut">Awaited after a cut, before the next connection is accepted.</param>
    public static TcpProxy Cutting(Server server, long bytesPerConnection, int cuts, Func<Task>? whenCut = null)
    {
        var proxy = To(server);
        proxy._bytesBeforeCut = bytesPerConnection;
        proxy._whenCut = whenCut;
        proxy._cutsLeft = cuts;
        return proxy;
    }

    public void Set(Wire wire)
    {
        _wire = wire;
        foreach (var link in _links.Keys)
        {
            if (wire == Wire.Cut)
            {
                link.Close();
            }
            else if (wire == Wire.HalfClosed)
            {
                link.HalfClose();
            }
        }
    }

    /// <summary>Loses a fraction of the packets in both directions; 0 ends that.</summary>
    public void LosePackets(float fraction)
    {
        _loss = fraction;
        _links.Keys.ToList().ForEach(link => link.LosePackets(fraction));
    }

    /// <summary>Drops all data on the connections of a client process, until each such call has been ended.</summary>
    public void Silence(int processId)
    {
        ImmutableInterlocked.Update(ref _silencedProcesses, processes => processes.Add(processId));
        var (links, ports) = (_links.Keys, ProcessSockets.PortsTo(processId, Port));
        foreach (var link in links.Where(link => ports.Contains(link.ClientPort)))
        {
            link.Silence(processId);
        }
    }

    /// <summary>Ends one call of <see cref="Silence"/>, and closes the connections that it affected.</summary>
    public void EndSilence(int processId)
    {
        ImmutableInterlocked.Update(ref _silencedProcesses, processes => processes.Remove(processId));
        _links.Keys.Where(link => link.SilencedProcess == processId).ToList().ForEach(static link => link.Close());
    }

    /// <summary>Drops all data on the connections that are open now, as a firewall does that has lost their state.</summary>
    public void SilenceOpenConnections() => _links.Keys.ToList().ForEach(static link => link.IsSilent = true);

    /// <summary>Resets one end of each open connection of a client process. The other end stays open, and its data is dropped.</summary>
    /// <param name="processId">The client process.</param>
    /// <param name="resetsClient">Whether the client's end is reset, and not the server's.</param>
    public void HalfOpen(int processId, bool resetsClient)
    {
        var ports = ProcessSockets.PortsTo(processId, Port);
        _links.Keys.Where(link => ports.Contains(link.ClientPort)).ToList().ForEach(link => link.HalfOpen(resetsClient));
    }

    /// <summary>Closes the remaining ends of the half-open connections.</summary>
    public void CloseHalfOpen() => _links.Keys.Where(static link => link.IsHalfOpen).ToList().ForEach(static link => link.Close());

    /// <summary>Closes the connections that are open now, and refuses no new one.</summary>
    public void CloseOpenConnections() => _links.Keys.ToList().ForEach(static link => link.Close());

    /// <summary>Closes all connections, and carries new ones.</summary>
    public void Reconnect()
    {
        Set(Wire.Cut);
        Set(Wire.Whole);
    }

    /// <summary>Ends any silence, and closes the connections that it affected, because the dropped data is not retransmitted.</summary>
    public void EndSilence()
    {
        if (_wire == Wire.Silent)
        {
            Reconnect();
        }

        Volatile.Write(ref _silencedProcesses, []);
        _links.Keys.Where(static link => link.IsSilent).ToList().ForEach(static link => link.Close());
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        _listener.Stop();
        Set(Wire.Cut);
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();

        // Reports a failure of the test's callback.
        await _afterCut;
    }

    private async Task Accept()
    {
        while (!_stopping.IsCancellationRequested)
        {
            var client = await _listener.AcceptTcpClientAsync(_stopping.Token);
            if (_wire == Wire.Cut)
            {
                client.Dispose();
                continue;
            }

            if (_cutsLeft == 0)
            {
                _ = Serve(client, long.MaxValue);
                continue;
            }

            await Serve(client, _bytesBeforeCut);
            _cutsLeft--;
            if (_whenCut is not null)
            {
                _afterCut = _whenCut();
                await _afterCut;
            }
        }
    }

    private async Task Serve(TcpClient client, long maxResponseBytes)
    {
        // Requests and responses are small, and must not wait for each other's acknowledgements.
        client.NoDelay = true;
        var link = new Link(client, new TcpClient { NoDelay = true });
        _links.TryAdd(link, 0);
        SilenceIfRequested(link);
        try
        {
            var target = _balanced?[Interlocked.Increment(ref _turn) % _balanced.Length] ?? Target;
            await link.Server.ConnectAsync(IPAddress.Loopback, target, _stopping.Token);
            if (_loss > 0)
            {
                link.LosePackets(_loss);
            }

            var (clientStream, serverStream) = (link.Client.GetStream(), link.Server.GetStream());
            var requests = Pass(clientStream, serverStream, areAnswers: false, link, long.MaxValue);
            var responses = Pass(serverStream, clientStream, areAnswers: true, link, maxResponseBytes);
            await Task.WhenAny(requests, responses);
            if (link.IsHalfOpen)
            {
                await Task.WhenAll(requests, responses);
            }
        }
        catch (Exception exception) when (exception is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The server is not listening.
        }
        finally
        {
            link.Close();
            _links.TryRemove(link, out _);
        }
    }

    private void SilenceIfRequested(Link link)
    {
        var process = Volatile.Read(ref _silencedProcesses).Find(id => ProcessSockets.PortsTo(id, Port).Contains(link.ClientPort));
        if (process == 0)
        {
            return;
        }

        link.Silence(process);

        // The lookup is slow, so the silence may have ended meanwhile.
        if (!Volatile.Read(ref _silencedProcesses).Contains(process))
        {
            link.Close();
        }
    }

    private async Task Pass(NetworkStream from, NetworkStream to, bool areAnswers, Link link, long left)
    {
        var buffer = new byte[64 << 10];
        try
        {
            while (left > 0
                && await from.ReadAsync(buffer.AsMemory(0, (int)Math.Min(buffer.Length, left)), _stopping.Token) is > 0 and var count)
            {
                left -= count;
                if (_wire == Wire.CutAtAnswer && areAnswers)
                {
                    AnswersCut++;
                    link.Close();
                    return;
                }

                if (Delay is { } delay && _wire != Wire.Silent && !link.IsSilent)
                {
                    delay.Send(to, buffer.AsSpan(0, count));
                    continue;
                }

                for (var sent = 0; sent < count && _wire != Wire.Silent && !link.IsSilent;)
                {
                    var piece = _wire == Wire.Trickling ? Math.Min(TricklingBytes, count - sent) : count - sent;
                    await to.WriteAsync(buffer.AsMemory(sent, piece), _stopping.Token);
                    sent += piece;
                    Interlocked.Add(ref _sent, areAnswers ? piece : 0);
                    if (_wire == Wire.Trickling)
                    {
                        await Task.Delay(TricklingPause, _stopping.Token);
                    }
                }
            }
        }
        catch (Exception exception) when (exception is IOException or OperationCanceledException or ObjectDisposedException)
        {
            // One side closed the connection.
        }

        await (Delay?.Drain() ?? Task.CompletedTask);
    }

    private sealed class Link(TcpClient client, TcpClient server)
    {
        public TcpClient Client => client;

        public TcpClient Server => server;

        public int ClientPort { get; } = ((IPEndPoint)client.Client.RemoteEndPoint!).Port;

        public bool IsSilent { get => field || IsHalfOpen; set; }

        public bool IsHalfOpen { get; private set; }

        /// <summary>The client's process, if the link is silent because of it; otherwise 0.</summary>
        public int SilencedProcess { get; private set; }

        public void Silence(int processId) => (SilencedProcess, IsSilent) = (processId, true);

        public void HalfOpen(bool resetsClient)
        {
            IsHalfOpen = true;
            (resetsClient ? Client : Server).Client?.Close(timeout: 0);
        }

        public void Close()
        {
            Client.Dispose();
            Server.Dispose();
        }

        public void LosePackets(float fraction)
        {
            PacketLoss.Set(Client.Client, fraction);
            PacketLoss.Set(Server.Client, fraction);
        }

        public void HalfClose()
        {
            try
            {
                Server.Client?.Shutdown(SocketShutdown.Send);
            }
            catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
            {
                // The socket is not connected yet, or is already closed.
            }
        }
    }
}
