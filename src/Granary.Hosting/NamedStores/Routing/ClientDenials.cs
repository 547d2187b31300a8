using System.Net;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Mvcc.Errors;
using Granary.Platform;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Grpc.Core;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Denies the clients that a store does not allow. It logs each connection, and audits each call.</summary>
internal sealed partial class ClientDenials(AuditLog? audit, ILogger logger)
{
    // Any client with a certificate can cause these messages.
    private readonly MessageThrottle _throttle = new(TimeProvider.System);

    /// <summary>Logs that a connection is denied, and returns the reason.</summary>
    public string Report(StoreRow store, RelayedClient client)
    {
        var name = client.HasCommonName ? CatalogErrors.Quoted(client.CommonName) : "without a certificate";
        var reason = $"the store {store.Name} does not {(store.Trusts(client) ? "allow" : "trust the CA of")} the client {name}";
        if (_throttle.TryPass(out var suppressed))
        {
            Log.Denied(logger, client.Address, reason, suppressed);
        }

        return reason;
    }

    /// <summary>Reports a new connection, and returns the handler of its requests.</summary>
    public StoreRoute Deny(StoreRow store, RelayedClient client)
    {
        var reason = Report(store, client);
        var refusing = StoreRoute.Refusing(StatusCode.PermissionDenied, reason);
        return new StoreRoute(http =>
        {
            Audit(http, store, client, new EtcdError(StatusCode.PermissionDenied, CatalogErrors.Prefix + reason));
            return refusing.Serve(http);
        });
    }

    // The request is not read, so its path stands for the method.
    private void Audit(HttpContext http, StoreRow store, RelayedClient client, EtcdError error)
    {
        var method = AuditedRequest.Short(http.Request.Path.Value ?? "");
        var user = client.HasCommonName ? AuditedRequest.Short(client.CommonName) : null;
        var peer = CallContext.PeerOf(IPEndPoint.TryParse(client.Address, out var address) ? address : null);
        try
        {
            audit?.Write(new AuditEntry(method, user, peer, Request: null, error, Trace: null) { Store = store.Name });
        }
        catch (Exception exception)
        {
            if (_throttle.TryPass())
            {
                Log.NotAudited(logger, exception.Message);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "rejected connection with {Remote}: {Reason}{Suppressed}")]
        public static partial void Denied(ILogger logger, string remote, string reason, string suppressed);

        [LoggerMessage(2, LogLevel.Error, "Cannot write a denied call to the audit log: {Reason}")]
        public static partial void NotAudited(ILogger logger, string reason);
    }
}
