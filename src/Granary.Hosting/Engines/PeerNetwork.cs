using System.Net;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Replication.Raft.Network;
using Granary.Security.Tls;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.Engines;

/// <summary>How other members reach this process: its address, its peer port and certificates, and the endpoints of its silo.</summary>
internal sealed class PeerNetwork : IDisposable
{
    // A single server does not need its name, so slow DNS must not delay its start for long.
    private static readonly TimeSpan ResolveTimeout = TimeSpan.FromSeconds(2);

    private readonly ServerContext _server;
    private readonly SiloPort _siloPort = new();
    private PeerEndpoint? _peer;
    private GatewayPort? _gateway;
    private PeerTls? _tls;

    public PeerNetwork(ServerContext server)
    {
        _server = server;
        Port = new PeerPort(RaftEngineSettings.EndPointsOf(Options), _siloPort.TryAccept);
    }

    /// <summary>The port that Raft shares with the silo. It stays closed unless Raft starts.</summary>
    public PeerPort Port { get; }

    public SiloConnections Connections { get; } = new();

    /// <summary>The silo's membership table if the server starts without other members.</summary>
    public InProcessMembershipTable SingleServerTable { get; } = new();

    private ServerOptions Options => _server.Options;

    /// <summary>Resolves this server's address, and checks that its ports are free. Nothing is bound yet.</summary>
    /// <exception cref="SettingsException">An endpoint cannot be used.</exception>
    public async Task Reserve(CancellationToken cancellationToken)
    {
        if (Options.IsCluster)
        {
            _peer = await ReserveForMember(cancellationToken);
        }
        else if (Options.Engine == Engine.Embedded)
        {
            _peer = await ResolveForGrowth(cancellationToken);
        }

        _gateway = GatewayPort.Reserve(Options, _peer);
    }

    /// <summary>Returns the peer certificates; null without TLS. The data directory must be open.</summary>
    /// <exception cref="SettingsException">The files cannot be used.</exception>
    public PeerTls? LoadTls() => _tls ??= SiloTls.Load(Options.ListenPeerUrls[0], Options, _server.Diagnostics.Loggers);

    /// <summary>Sets the silo's endpoints, listeners and failure detection, after <see cref="Reserve"/>.</summary>
    public void ConfigureSilo(ISiloBuilder silo)
    {
        silo.Configure<EndpointOptions>(ConfigureEndpoints);
        silo.Configure<SiloConnectionOptions>(Connections.AddTo);
        SuccessorConnections.AddTo(silo.Services);
        if (_gateway is not null)
        {
            silo.Services.AddSingleton(_gateway);
        }

        if (Options.Engine == Engine.Postgres)
        {
            // Orleans listens on the peer URL itself.
            SiloLiveness.Configure(silo, _server);
            return;
        }

        _siloPort.AddTo(silo.Services, keepsGateway: _gateway is not null);

        // A single server keeps its silo when it grows.
        if (Options.Engine is Engine.Raft or Engine.Embedded)
        {
            SiloLiveness.ConfigureForRaft(silo, _server);
        }

        if (Options.Engine == Engine.Raft)
        {
            AdvertisedNameWatch.AddTo(silo.Services, _peer!);
        }
    }

    public void Dispose() => Port.Dispose();

    private async Task<PeerEndpoint> ReserveForMember(CancellationToken cancellationToken)
    {
        if (Options.Engine == Engine.Raft)
        {
            await PeerEndpoint.WaitForName(Options, _server.Diagnostics.Logger, cancellationToken);
        }
        else if (Options.ListenPeerUrls.Count != 1)
        {
            // Orleans' own listener has one endpoint.
            throw PeerEndpoint.NotOneAddress();
        }

        var peer = PeerEndpoint.Of(Options);
        PeerEndpoint.MustBeFree(Options);
        return peer;
    }

    // A silo cannot change its address, so a single server starts with the one that it would have as a member, if that is usable.
    private async Task<PeerEndpoint?> ResolveForGrowth(CancellationToken cancellationToken)
    {
        try
        {
            var resolving = Task.Run(() => PeerEndpoint.Of(Options), cancellationToken);
            var peer = await resolving.WaitAsync(ResolveTimeout, cancellationToken);
            var gateway = GatewayPort.Of(Options, peer: null);
            var suitsGateway = gateway is null || gateway.Advertised.Address.Equals(peer.Advertised.Address);
            return suitsGateway && peer.Advertised.Port != 0 ? peer : null;
        }
        catch (Exception exception) when (exception is SettingsException or TimeoutException)
        {
            return null;
        }
    }

    private void ConfigureEndpoints(EndpointOptions endpoint)
    {
        // Orleans requires an address even of a silo that no other silo can reach.
        var advertised = _peer?.Advertised ?? new IPEndPoint(_gateway?.Advertised.Address ?? IPAddress.Loopback, 1);
        endpoint.AdvertisedIPAddress = advertised.Address;
        endpoint.SiloPort = advertised.Port;
        if (Options.IsCluster)
        {
            endpoint.SiloListeningEndpoint = _peer!.Listen;
        }

        endpoint.GatewayPort = 0;
        _gateway?.AddTo(endpoint);
    }
}
