using System.Collections.Concurrent;
using Granary.Platform;
using Granary.Replication.Raft.Wire;
using Granary.Security.Tls;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Denies a client whose chain reaches the trusted CA through a CA of another store, or of the server.</summary>
/// <remarks>
/// A check of the settings cannot find all such CAs, because only the client has the certificates between them. A deleted store keeps its
/// CAs, so that a deletion gives its clients no new access.
/// </remarks>
/// <param name="tls">Null without TLS.</param>
internal sealed partial class ChainSeparation(ServerTls? tls, ILogger logger)
{
    private readonly ConcurrentDictionary<ConnectionContext, HandshakeAttempt> _admitted = new();
    private readonly MessageThrottle _denials = new(TimeProvider.System, TimeSpan.FromSeconds(1));
    private volatile ILookup<string, string> _storesByKey = Array.Empty<string>().ToLookup(static key => key);

    /// <summary>Returns whether a connection may continue. The caller ends with <see cref="Forget"/> in either case.</summary>
    public bool TryAdmit(ConnectionContext connection, HandshakeAttempt handshake)
    {
        // It is registered before it is checked, so that a review cannot miss it.
        _admitted[connection] = handshake;
        return !IsForeign(connection, handshake);
    }

    public void Forget(ConnectionContext connection) => _admitted.TryRemove(connection, out _);

    public bool IsInUseAtDefaultStore(string key) => !_storesByKey.Contains(key)
        && _admitted.Any(one => one.Value.ChainKeys.Contains(key) && one.Key.Features.Get<SelectedStore>() is null);

    /// <summary>Another store that has one of a store's CAs; null if there is none.</summary>
    public string? SharingWith(string store) =>
        _storesByKey.Where(stores => stores.Contains(store)).SelectMany(static stores => stores).FirstOrDefault(other => other != store);

    /// <summary>Adopts the stores' CAs, and cuts the connections that they do not allow.</summary>
    public void Review(ClusterState state, StoreAuthorityCache authorities)
    {
        _storesByKey = state.Stores.SelectMany(store => authorities.KeysOf(store).Select(key => (Key: key, store.Name)))
            .ToLookup(static one => one.Key, static one => one.Name);
        foreach (var (connection, _) in _admitted.Where(one => IsForeign(one.Key, one.Value)))
        {
            connection.Abort();
        }
    }

    [LoggerMessage(
        9,
        LogLevel.Warning,
        "Denied the client {Remote}: its certificate is from a CA of {Owner}, and opens no other store. "
        + "To admit such clients elsewhere, add that CA to the other --trusted-ca-file.")]
    private static partial void LogDenied(ILogger logger, string remote, string owner);

    private bool IsForeign(ConnectionContext connection, HandshakeAttempt handshake)
    {
        foreach (var key in handshake.ChainKeys)
        {
            var isOfServer = handshake.StoreAuthority is not null && tls!.HasAuthority(key);
            var stores = _storesByKey[key];
            if ((isOfServer || stores.Any()) && !stores.Contains(connection.Features.Get<SelectedStore>()?.Name))
            {
                if (_denials.TryPass())
                {
                    LogDenied(logger, handshake.Remote, isOfServer ? "the server" : $"the store {stores.First()}");
                }

                return true;
            }
        }

        return false;
    }
}
