using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>An endpoint that has no socket, and serves the connections that it is given. Kestrel cannot add ports while it runs.</summary>
internal sealed class QueuedListener(string name) : EndPoint, IConnectionListener
{
    private readonly Channel<ConnectionContext> _connections = Channel.CreateBounded<ConnectionContext>(4096);

    public EndPoint EndPoint => this;

    /// <summary>Passes a connection to Kestrel, or closes it if Kestrel has stopped or cannot keep up.</summary>
    public ValueTask Offer(ConnectionContext connection) => _connections.Writer.TryWrite(connection) ? default : connection.DisposeAsync();

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
        await _connections.Reader.WaitToReadAsync(cancellationToken) && _connections.Reader.TryRead(out var connection) ? connection : null;

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    public ValueTask DisposeAsync()
    {
        _connections.Writer.TryComplete();
        return default;
    }

    public override string ToString() => name;
}
