using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Decides whether a store admits a client: at the member that ends TLS, at a relay's target, and after each change.</summary>
internal static class StoreAdmission
{
    public static bool Admits(this StoreRow store, RelayedClient client) => store.Trusts(client) && AllowsName(store, client);

    /// <summary>Whether the CA that has verified the client is one of the store's now. The handshake may have used other ones.</summary>
    public static bool Trusts(this StoreRow store, RelayedClient client) =>
        store.TrustedCas.Count == 0 ? client.StoreCa.IsEmpty : store.TrustedCas.Contains(client.StoreCa);

    private static bool AllowsName(StoreRow store, RelayedClient client) =>
        store.AllowedClients.Count == 0 || store.AllowedClients.Contains(StoreRowSettings.AnyClient)
        || (client.HasCommonName && store.AllowedClients.Contains(client.CommonName));
}
