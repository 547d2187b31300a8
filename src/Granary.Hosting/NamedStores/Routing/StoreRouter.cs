using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Granary.Api.Audit;
using Granary.Hosting.Listening;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Security.Tls;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Chooses each connection's store: by its port, else by its TLS server name, else the default store.</summary>
/// <remarks>
/// A connection or a request that names a store never reaches another one. If this member has no open replica, it relays the decrypted
/// bytes to a member that has, over the peer port. That member does not relay them again.
/// </remarks>
/// <param name="clientsOf">Returns a store's local replica if it is open.</param>
internal sealed class StoreRouter(StoreEnvironment environment, Func<ulong, ReplicaClients?> clientsOf) : IConnectionRouter
{
    // A new store, or a change of its settings, may be known to the client before it is to this member.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<ConnectionContext, RelayedClient> _routed = new();
    private readonly Dictionary<ulong, int> _counts = [];
    private readonly StoreAuthorityCache _authorities = new();
    private readonly ClientDenials _denials =
        new(environment.Services.GetService<AuditLog>(), environment.Server.Diagnostics.Loggers.CreateLogger<StoreRouter>());

    private readonly Lock _reviewing = new();
    private volatile StoreHostNames _names = new(environment.Options.Stores.UrlPatterns, new ClusterState());
    private volatile bool _isClosed;
    private long _reviewedSequence;

    public ClientRelays Relays { get; } = new(environment);

    public ChainSeparation Chains { get; } =
        new(environment.Services.GetService<ServerTls>(), environment.Server.Diagnostics.Loggers.CreateLogger<StoreRouter>());

    /// <summary>The state of the catalog that all connections obey.</summary>
    public long ReviewedSequence => Volatile.Read(ref _reviewedSequence);

    private StoreCatalog Catalog => environment.Catalog;

    public X509Certificate2Collection? AuthoritiesOf(ConnectionContext connection, string serverName)
    {
        if (!environment.HasCatalog)
        {
            return null;
        }

        var store = connection.Features.Get<StorePorts.Port>() is { } port
            ? Catalog.State.LiveStores().FirstOrDefault(store => store.Port == port.Number)
            : Catalog.State.FindStore(StoreIn(serverName));
        return store is null ? null : _authorities.Of(store);
    }

    public async Task Serve(ConnectionContext connection, ConnectionDelegate next)
    {
        try
        {
            if (connection.Features.Get<HandshakeAttempt>() is { ChainKeys.Length: > 0 } tls && !Chains.TryAdmit(connection, tls))
            {
                const string Reason = "the client's certificate is from a CA of another store";
                await Refuse(connection, next, StoreRoute.Refusing(StatusCode.PermissionDenied, Reason));
                return;
            }

            await Select(connection, next);
        }
        finally
        {
            Chains.Forget(connection);
        }
    }

    /// <summary>Passes a request to its connection's store.</summary>
    public Task Serve(HttpContext http, RequestDelegate serveDefault) =>
        IsMisdirected(http) ? StoreRoute.RefuseMisdirected(http) : (http.Features.Get<StoreRoute>()?.Serve ?? serveDefault)(http);

    public bool Serves(ulong storeId) => !_isClosed && LocalClients(Catalog.State.FindStore(storeId)) is not null;

    /// <summary>Admits no further connections, and closes the relayed ones, because the server is stopping.</summary>
    public Task Close()
    {
        _isClosed = true;
        return Relays.Close();
    }

    /// <summary>Adopts a state of the catalog, and cuts the connections that it does not allow.</summary>
    public void Review(ClusterState state)
    {
        lock (_reviewing)
        {
            if (state.Sequence > _reviewedSequence)
            {
                Enforce(state);
                Volatile.Write(ref _reviewedSequence, state.Sequence);
            }
        }
    }

    private static byte[]? StoreAuthorityOf(ConnectionContext connection) => connection.Features.Get<HandshakeAttempt>()?.StoreAuthority;

    private static async Task Refuse(ConnectionContext connection, ConnectionDelegate next, StoreRoute refusing)
    {
        connection.Features.Set(refusing);
        await next(connection);
        await LingeringClose.Wait(connection);
    }

    // Empty unless the name selects the connection's store.
    private static string ServerNameOf(IFeatureCollection connection) => connection.Get<StorePorts.Port>() is null
        ? connection.Get<RelayedClient>()?.ServerName ?? connection.Get<ITlsHandshakeFeature>()?.HostName ?? ""
        : "";

    private Task Select(ConnectionContext connection, ConnectionDelegate next)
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

        if (StoreIn(ServerNameOf(connection.Features)) is not { Length: > 0 } name)
        {
            // The name may have selected a store during the handshake, whose CA must not open the default store.
            return StoreAuthorityOf(connection) is null ? next(connection) : Task.CompletedTask;
        }

        // Also if there is no such store, so that its requests get that error.
        connection.Features.Set(new SelectedStore(name, IsByPort: false));
        return Route(connection, next, store => store.Name == name, CatalogErrors.Quoted(name));
    }

    private void Enforce(ClusterState state)
    {
        _names = new StoreHostNames(environment.Options.Stores.UrlPatterns, state);
        _authorities.KeepOnly(state.Stores.Select(static store => store.Id).ToHashSet());
        Chains.Review(state, _authorities);
        var stores = state.LiveStores().ToDictionary(static store => store.Id);
        foreach (var (connection, client) in _routed)
        {
            if (stores.GetValueOrDefault(client.StoreId) is { } store && !store.Admits(client))
            {
                _denials.Report(store, client);
                connection.Abort();
            }
        }
    }

    private string StoreIn(string serverName) => _names.StoreIn(serverName).ToString().ToLowerInvariant();

    // A proxy may send no server name, or reuse one store's connection for another.
    private bool IsMisdirected(HttpContext http)
    {
        var names = _names;
        if (!names.HasPatterns || http.Features.Get<ListenerFeature>() is { Purpose: ListenerPurpose.Monitoring })
        {
            return false;
        }

        var headers = http.Request.Headers;
        var isBrowser = HttpProtocol.IsHttp2(http.Request.Protocol) && headers.ContainsKey("sec-fetch-site");
        return names.IsMisdirected(headers.Host.ToString(), http.Features.Get<SelectedStore>(), isBrowser);
    }

    private async Task Route(ConnectionContext connection, ConnectionDelegate next, Func<StoreRow, bool> isWanted, string description)
    {
        if (!environment.HasCatalog || Catalog.State.LiveStores().FirstOrDefault(isWanted) is not { } store)
        {
            await Refuse(connection, next, StoreRoute.Refusing(StatusCode.NotFound, $"there is no store {description}"));
            return;
        }

        // It is registered before it is checked, so that a review cannot miss it.
        var client = _routed[connection] = connection.Features.Get<RelayedClient>() ?? Describe(connection, store.Id);
        connection.Features.Set(new SelectedStore(store.Name, IsByPort: client.ServerName.Length == 0));
        try
        {
            if (Count(store.Id, 1) > Math.Max(1, environment.Options.MaxConnections / 2))
            {
                return;
            }

            store = Catalog.State.FindStore(store.Id) ?? store;
            if (!store.Admits(client))
            {
                await Refuse(connection, next, _denials.Deny(store, client));
                return;
            }

            // An unavailable store closes the connection without a response, so that the client tries its next endpoint.
            var start = Stopwatch.GetTimestamp();
            while (!_isClosed && !await TryServe(connection, next, client) && Stopwatch.GetElapsedTime(start) < MaxWait)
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

    private async Task<bool> TryServe(ConnectionContext connection, ConnectionDelegate next, RelayedClient client)
    {
        var store = Catalog.State.FindStore(client.StoreId);
        if (LocalClients(store) is { } local && await local.TryServe(connection, next))
        {
            return true;
        }

        return store is { IsReady: true } && connection is not RelayedConnection && await Relays.TryRelay(connection, client, store);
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
            StoreCa = ByteString.CopyFrom(StoreAuthorityOf(connection) ?? []),
        };
        var certificate = connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;
        if ((environment.Options.Tls.RequiresClientCertificate || !client.StoreCa.IsEmpty) && certificate is not null)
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
}
