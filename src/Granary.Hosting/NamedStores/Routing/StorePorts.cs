using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Listening;
using Granary.Settings;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Listens on the ports of the named stores, at the addresses of the client URLs. It is thread-safe.</summary>
internal sealed partial class StorePorts(ServerOptions options, StoreListeners listeners, ILogger logger) : IDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<int, List<Socket>> _bound = [];
    private readonly Dictionary<int, string> _errors = [];
    private SocketConnectionContextFactory? _connections;
    private HashSet<int> _wanted = [];
    private bool _isOpen;

    /// <summary>Starts listening, once Kestrel accepts connections.</summary>
    public void Open() => Change(() => _isOpen = true);

    public void Close() => Change(() => _isOpen = false);

    /// <summary>Listens on exactly these ports, and tries again those that could not be bound. Port 0 is none.</summary>
    public void Follow(IEnumerable<int> ports) => Change(() => _wanted = [.. ports.Where(static port => port != 0)]);

    /// <summary>Returns why the stores' ports cannot be bound, and another one unless it is 0.</summary>
    public Dictionary<int, string> Errors(int probed)
    {
        lock (_gate)
        {
            var errors = _errors.Where(error => _wanted.Contains(error.Key)).ToDictionary();
            if (probed != 0 && !_bound.ContainsKey(probed))
            {
                Bind(probed, errors)?.ForEach(static socket => socket.Dispose());
            }

            return errors;
        }
    }

    public void Dispose()
    {
        Close();
        _connections?.Dispose();
    }

    [LoggerMessage(1, LogLevel.Error, "A named store cannot be reached at this member: {Reason}")]
    private static partial void LogNotBound(ILogger logger, string reason);

    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            foreach (var port in _bound.Keys.Where(port => !_isOpen || !_wanted.Contains(port)).ToList())
            {
                _bound[port].ForEach(static socket => socket.Dispose());
                _bound.Remove(port);
            }

            foreach (var port in _wanted.Where(port => _isOpen && !_bound.ContainsKey(port)))
            {
                Listen(port);
            }
        }
    }

    private void Listen(int port)
    {
        var wasReported = _errors.Remove(port);
        if (Bind(port, _errors) is { } sockets)
        {
            _connections ??= new(new SocketConnectionFactoryOptions { MaxReadBufferSize = Listeners.ReadAtOnce }, NullLogger.Instance);
            _bound[port] = sockets;

            // Not awaited: each loop ends when its socket is closed.
            sockets.ForEach(socket => _ = Task.Run(() => Accept(socket, new Port(port))));
        }
        else if (!wasReported)
        {
            LogNotBound(logger, _errors[port]);
        }
    }

    private List<Socket>? Bind(int port, Dictionary<int, string> errors)
    {
        var actual = port + options.Stores.PortOffset;
        var urls = options.ListenClientUrls.Where(url => url.EndPoint is not null && url.IsSecure == listeners.IsSecure).ToList();
        if (urls.Count == 0 || actual is < 1 or > IPEndPoint.MaxPort)
        {
            errors[port] = urls.Count == 0
                ? "--listen-client-urls has no IP address"
                : $"with --store-port-offset, port {port} is too high";
            return null;
        }

        List<Socket> sockets = [];
        try
        {
            var covering = urls.Find(static url => url.IsWildcard) is { } wildcard ? [wildcard] : urls;
            foreach (var address in covering.Select(static url => url.EndPoint!.Address).Distinct())
            {
                sockets.Add(Listeners.Bind(new IPEndPoint(address, actual)));
                sockets[^1].Listen();
            }

            return sockets;
        }
        catch (SocketException exception)
        {
            sockets.ForEach(static socket => socket.Dispose());
            errors[port] = $"cannot listen on port {actual}: {exception.Message}";
            return null;
        }
    }

    private async Task Accept(Socket listener, Port port)
    {
        while (true)
        {
            Socket? socket = null;
            try
            {
                socket = await listener.AcceptAsync();
                socket.NoDelay = true;
                var connection = _connections!.Create(socket);
                connection.Features.Set(port);
                await listeners.Ports.Offer(connection);
            }
            catch (SocketException)
            {
                // The connection was reset, the process is out of file descriptors, or the port is closing.
                socket?.Dispose();
                await Task.Delay(RetryInterval);
            }
            catch (ObjectDisposedException)
            {
                socket?.Dispose();
                return;
            }
        }
    }

    /// <summary>A connection feature with the port as the catalog has it, without this member's offset.</summary>
    public sealed record Port(int Number);
}
