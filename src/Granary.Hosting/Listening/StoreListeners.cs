using System.Net;
using Granary.Settings;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Kestrel's transport for the connections of named stores that do not arrive on a client port.</summary>
internal sealed class StoreListeners(ServerOptions options) : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    /// <summary>For the stores' own ports.</summary>
    public QueuedListener Ports { get; } = new("store-ports");

    /// <summary>For the connections that other members relay, which have passed TLS there.</summary>
    public QueuedListener Relayed { get; } = new("relayed");

    public bool IsSecure { get; } = options.HasSecureStorePorts;

    public bool CanBind(EndPoint endpoint) => endpoint is QueuedListener;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        new((QueuedListener)endpoint);
}
