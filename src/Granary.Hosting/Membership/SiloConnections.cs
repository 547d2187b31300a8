using Orleans.Configuration;

namespace Granary.Hosting.Membership;

/// <summary>The middleware of the connections between silos. It is chosen for each connection, because a single server may grow.</summary>
internal sealed class SiloConnections
{
    private volatile SiloConnectionOptions? _middleware;

    private SiloConnectionOptions.ISiloConnectionBuilderOptions Middleware =>
        _middleware ?? throw new InvalidOperationException("A single server has no connections to other silos.");

    /// <summary>Allows connections, with a member's TLS and traffic counters.</summary>
    public void Use(SiloConnectionOptions middleware) => _middleware = middleware;

    public void AddTo(SiloConnectionOptions silos)
    {
        silos.ConfigureSiloInboundConnection(
            builder => SiloTls.PerConnection(builder, (inner, _) => Middleware.ConfigureSiloInboundBuilder(inner)));
        silos.ConfigureSiloOutboundConnection(
            builder => SiloTls.PerConnection(builder, (inner, _) => Middleware.ConfigureSiloOutboundBuilder(inner)));
    }
}
