using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Granary.Hosting.Internals;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Hosting.Membership;

/// <summary>A silo listener that opens no port. It has only the connections that Raft's peer port passes to it.</summary>
/// <remarks>A single server has none: a process that could connect to its silo could call grains without authentication.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "Orleans disposes of the listener.")]
internal sealed class SiloPort : IConnectionListenerFactory
{
    private volatile Listener? _listener;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new(_listener = new Listener(endpoint));

    /// <summary>Passes a connection to the silo. Returns false if the silo has not started, or has stopped.</summary>
    public bool TryAccept(Socket socket) => _listener?.TryAccept(socket) is true;

    /// <summary>Replaces Orleans' listeners, so that the silo opens no port of its own.</summary>
    public void AddTo(IServiceCollection services, bool keepsGateway)
    {
        // Their service keys are internal to Orleans. It registers the listener for silos first, and then the gateway's.
        var listeners = services.Where(static one => one.IsKeyedService && one.ServiceType == typeof(IConnectionListenerFactory));
        if (listeners.ToList() is not [var silos, var gateway])
        {
            throw OrleansInternals.Listeners.Missing();
        }

        services[services.IndexOf(silos)] = new ServiceDescriptor(silos.ServiceType, silos.ServiceKey, this);
        if (!keepsGateway)
        {
            services[services.IndexOf(gateway)] = new ServiceDescriptor(gateway.ServiceType, gateway.ServiceKey, new SiloPort());
        }
    }

    private sealed class Listener(EndPoint endpoint) : IConnectionListener
    {
        private readonly Channel<Socket> _accepted = Channel.CreateUnbounded<Socket>();
        private readonly SocketConnectionContextFactory _connections = new(new() { IOQueueCount = 0 }, NullLogger.Instance);

        public EndPoint EndPoint => endpoint;

        public bool TryAccept(Socket socket) => _accepted.Writer.TryWrite(socket);

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await _accepted.Reader.WaitToReadAsync(cancellationToken))
            {
                if (_accepted.Reader.TryRead(out var socket))
                {
                    try
                    {
                        return _connections.Create(socket);
                    }
                    catch (SocketException)
                    {
                        // The other side has already reset the connection.
                        socket.Dispose();
                    }
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            _accepted.Writer.TryComplete();
            while (_accepted.Reader.TryRead(out var socket))
            {
                socket.Dispose();
            }

            return default;
        }

        public async ValueTask DisposeAsync()
        {
            await UnbindAsync();
            _connections.Dispose();
        }
    }
}
