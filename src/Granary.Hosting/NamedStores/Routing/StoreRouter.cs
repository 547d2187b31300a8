using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using Granary.Backup.Histories;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Listening;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Security.Tls;
using Granary.Settings;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Chooses each connection's store: by its port, else by its TLS server name, else the default store.</summary>
/// <remarks>
/// A connection that asks for a named store never reaches another one. If this member has no open replica, it relays the decrypted bytes to
/// a member that has, over the peer port. That member does not relay them again.
/// </remarks>
/// <param name="clientsOf">Returns a store's local replica if it is open.</param>
internal sealed class StoreRouter(StoreEnvironment environment, Func<ulong, ReplicaClients?> clientsOf) : IConnectionRouter
{
    // A new store, or a change of its settings, may be known to the client before it is to this member.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<ConnectionContext, Routed> _routed = new();
    private readonly Dictionary<ulong, int> _counts = [];
    private volatile bool _isClosed;
    private long _reviewedSequence;

    public int RelayedCount => _routed.Count(static one => one.Value.RelayHost != 0);

    private StoreCatalog Catalog => environment.Catalog;

    public Task Serve(ConnectionContext connection, ConnectionDelegate next)
    {
        if (connection.Features.Get<RelayedClient>() is { } relayed)
        {
            connection.Features.Set(new ListenerFeature((ListenerPurpose)relayed.Purpose, relayed.IsSecure));
            connection.Features.Set(relayed.NamesUser ? new CertificateUser(relayed.CommonName) : null);
            return Route(connection, next, store => store.Id == relayed.StoreId, "for this connection");
        }

        if (connection.Features.Get<StorePorts.Port>() is { } port)
        {
            return Route(connection, next, store => store.Port == port.Number, "on this port");
        }

        return StoreNamedBy(ServerNameOf(connection.Features)) is { } name
            ? Route(connection, next, store => store.Name == name, CatalogErrors.Quoted(name))
            : next(connection);
    }

    /// <summary>Passes a request to its connection's store.</summary>
    public Task Serve(HttpContext http, RequestDelegate serveDefault)
    {
        if (IsMisdirected(http))
        {
            http.Response.StatusCode = StatusCodes.Status421MisdirectedRequest;
            return Task.CompletedTask;
        }

        return (http.Features.Get<StoreRoute>()?.Serve ?? serveDefault)(http);
    }

    public bool Serves(ulong storeId) => !_isClosed && LocalClients(Catalog.State.FindStore(storeId)) is not null;

    /// <summary>Admits no further connections, because the server is stopping.</summary>
    public void Close() => _isClosed = true;

    /// <summary>Cuts the connections that are no longer allowed, and those that are relayed to a member that has fallen silent.</summary>
    public void Review(ClusterState state)
    {
        var stores = state.Sequence == _reviewedSequence ? null : state.LiveStores().ToDictionary(static store => store.Id);
        _reviewedSequence = state.Sequence;
        foreach (var (connection, routed) in _routed)
        {
            var isRevoked = stores?.GetValueOrDefault(routed.Client.StoreId) is { } store && !Admits(store, routed.Client);
            if (isRevoked || (routed.RelayHost != 0 && !Catalog.IsReachedBy(routed.RelayHost)))
            {
                connection.Abort();
            }
        }
    }

    private static bool Admits(StoreRow store, RelayedClient client) =>
        store.AllowedClients.Count == 0 || store.AllowedClients.Contains(StoreRowSettings.AnyClient)
        || (client.HasCommonName && store.AllowedClients.Contains(client.CommonName));

    private static async Task Refuse(ConnectionContext connection, ConnectionDelegate next, StatusCode code, string reason)
    {
        connection.Features.Set(StoreRoute.Refusing(code, reason));
        await next(connection);
        await LingeringClose.Wait(connection);
    }

    // Empty unless the name selects the connection's store.
    private static string ServerNameOf(IFeatureCollection connection) => connection.Get<StorePorts.Port>() is null
        ? connection.Get<RelayedClient>()?.ServerName ?? connection.Get<ITlsHandshakeFeature>()?.HostName ?? ""
        : "";

    // A browser uses one HTTP/2 connection for all names that its certificate covers. After status 421, it opens another.
    private bool IsMisdirected(HttpContext http) =>
        !CallStatus.IsGrpc(http) && HttpProtocol.IsHttp2(http.Request.Protocol)
        && ServerNameOf(http.Features) is { Length: > 0 } name && StoreNamedBy(name) != StoreNamedBy(http.Request.Host.Host);

    // The other members' patterns count too, so that a member with a forgotten flag does not send a tenant to the default store.
    private string? StoreNamedBy(string serverName)
    {
        if (serverName.Length == 0)
        {
            return null;
        }

        var ofMembers = environment.HasCatalog ? Catalog.State.Members.SelectMany(static row => row.Hosting?.UrlPatterns ?? []) : [];
        return environment.Options.Stores.UrlPatterns.Concat(ofMembers)
            .Select(pattern => StoreHostingOptions.StoreIn(pattern, serverName)).OfType<string>().MinBy(static name => name.Length);
    }

    private async Task Route(ConnectionContext connection, ConnectionDelegate next, Func<StoreRow, bool> isWanted, string description)
    {
        if (!environment.HasCatalog || Catalog.State.LiveStores().FirstOrDefault(isWanted) is not { } store)
        {
            await Refuse(connection, next, StatusCode.NotFound, $"there is no store {description}");
            return;
        }

        // It is registered before it is checked, so that a review cannot miss it.
        var routed = _routed[connection] = new Routed(connection.Features.Get<RelayedClient>() ?? Describe(connection, store.Id));
        try
        {
            if (Count(store.Id, 1) > Math.Max(1, environment.Options.MaxConnections / 2))
            {
                return;
            }

            if (!Admits(Catalog.State.FindStore(store.Id) ?? store, routed.Client))
            {
                var client = routed.Client.HasCommonName ? CatalogErrors.Quoted(routed.Client.CommonName) : "without a certificate";
                await Refuse(connection, next, StatusCode.PermissionDenied, $"the store {store.Name} does not allow the client {client}");
                return;
            }

            // An unavailable store closes the connection without a response, so that the client tries its next endpoint.
            var start = Stopwatch.GetTimestamp();
            while (!_isClosed && !await TryServe(connection, next, routed) && Stopwatch.GetElapsedTime(start) < MaxWait)
            {
                await Task.Delay(RetryInterval);
            }
        }
        finally
        {
            Count(store.Id, -1);
            _routed.TryRemove(connection, out _);
        }
    }

    private async Task<bool> TryServe(ConnectionContext connection, ConnectionDelegate next, Routed routed)
    {
        var store = Catalog.State.FindStore(routed.Client.StoreId);
        if (LocalClients(store) is { } local && await local.TryServe(connection, next))
        {
            return true;
        }

        if (store is not { IsReady: true } || connection is RelayedConnection)
        {
            return false;
        }

        // A connection to a replica that stays survives the move, and one to the leader saves a hop.
        var hosts = store.Replicas.Where(replica => replica.ServesClients() && Catalog.IsReachedBy(replica.Host))
            .OrderBy(replica => (replica.Phase != ReplicaPhase.Serving, replica.Host != store.LeaderHost));
        foreach (var host in hosts.Select(static replica => replica.Host))
        {
            using var peer = await Catalog.Relay(host, routed.Client, connection.ConnectionClosed);
            if (peer is not null)
            {
                routed.RelayHost = host;
                var stopping = connection.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>().ConnectionClosedRequested;
                await ByteRelay.Run(connection.Transport, peer, stopping);
                return true;
            }
        }

        return false;
    }

    private ReplicaClients? LocalClients(StoreRow? store) =>
        store is { IsReady: true } && clientsOf(store.Id) is { IsOpen: true } clients ? clients : null;

    private RelayedClient Describe(ConnectionContext connection, ulong storeId)
    {
        var listener = connection.Features.GetRequiredFeature<ListenerFeature>();
        var client = new RelayedClient
        {
            StoreId = storeId,
            Address = (connection.RemoteEndPoint as IPEndPoint)?.ToString() ?? "",
            Purpose = (int)listener.Purpose,
            IsSecure = listener.IsSecure,
            ServerName = ServerNameOf(connection.Features),
            NamesUser = connection.Features.Get<CertificateUser>() is not null,
        };
        var certificate = connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;
        if (environment.Options.Tls.RequiresClientCertificate && certificate is not null)
        {
            client.CommonName = DistinguishedNames.CommonName(certificate) ?? "";
        }

        return client;
    }

    private int Count(ulong store, int change)
    {
        lock (_counts)
        {
            var count = _counts[store] = _counts.GetValueOrDefault(store) + change;
            if (count == 0)
            {
                _counts.Remove(store);
            }

            return count;
        }
    }

    private sealed class Routed(RelayedClient client)
    {
        public RelayedClient Client => client;

        /// <summary>The member to which the connection is relayed; 0 for none.</summary>
        public ulong RelayHost { get; set; }
    }
}
