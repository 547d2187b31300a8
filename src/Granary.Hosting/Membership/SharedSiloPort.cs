using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Granary.Replication.Raft.Network;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Hosting.Membership;

/// <summary>A silo listener that takes its connections from Raft's peer port, which is open before the silo starts and after it stops.</summary>
internal sealed class SharedSiloPort(PeerPort port) : IConnectionListenerFactory
{
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) => new(new Listener(port, endpoint));

    private sealed class Listener : IConnectionListener
    {
        private readonly Channel<Socket> _accepted = Channel.CreateUnbounded<Socket>();
        private readonly SocketConnectionContextFactory _connections = new(new SocketConnectionFactoryOptions { IOQueueCount = 0 }, NullLogger.Instance);

        public Listener(PeerPort port, EndPoint endpoint)
        {
            EndPoint = endpoint;
            port.ShareWith(_accepted.Writer.TryWrite);
        }

        public EndPoint EndPoint { get; }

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
