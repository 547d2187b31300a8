using System.Net;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Membership;

/// <summary>
/// A silo listener that accepts no connections. A single silo has no peers, and a client that could connect to it could call grains without going through
/// the facade.
/// </summary>
internal sealed class NoSiloPort : IConnectionListenerFactory
{
    /// <summary>Replaces every listener that Orleans would open.</summary>
    public static void Use(IServiceCollection services)
    {
        // Their service keys are internal to Orleans.
        var listeners = services.Where(static service => service.IsKeyedService && service.ServiceType == typeof(IConnectionListenerFactory)).ToList();
        if (listeners.Count == 0)
        {
            throw new InvalidOperationException("Cannot find Orleans' connection listeners to replace them; the silo would open a port.");
        }

        foreach (var listener in listeners)
        {
            services.Remove(listener);
            services.AddKeyedSingleton<IConnectionListenerFactory, NoSiloPort>(listener.ServiceKey);
        }
    }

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
