using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Membership;

/// <summary>
/// A silo listener that accepts no connections. A single silo has no peers, and a client that could connect to it could call grains without going through
/// the facade.
/// </summary>
internal sealed class NoSiloPort : IConnectionListenerFactory
{
    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) => new(new Anonymous(endpoint));

    private sealed class Anonymous(EndPoint endpoint) : IConnectionListener
    {
        private readonly TaskCompletionSource<ConnectionContext?> _unbound = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public EndPoint EndPoint => endpoint;

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) => new(_unbound.Task.WaitAsync(cancellationToken));

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default)
        {
            _unbound.TrySetResult(null);
            return default;
        }

        public ValueTask DisposeAsync() => UnbindAsync();
    }
}
