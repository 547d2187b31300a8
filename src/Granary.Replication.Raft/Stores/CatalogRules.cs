using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>The rules for a store's settings that need only the catalog. Each method throws an error with the remedy.</summary>
internal static class CatalogRules
{
    /// <summary>Refuses the settings that a member of an earlier release would ignore.</summary>
    public static void RequireSupported(this ClusterState state, StoreRow store)
    {
        if (store.TrustedCas.Count > 0 || store.AdvertisedUrls.Count > 0 || store.MaxRequestsPerSecond > 0 || store.MaxBytesPerSecond > 0)
        {
            state.RequireVersion(ClusterVersion.Tenants, "a store's own CAs, rates and URLs need");
        }
    }

    public static void RequireUnique(this ClusterState state, StoreRow store)
    {
        var others = state.LiveStores().Where(other => other.Id != store.Id).ToList();
        if (others.Exists(other => other.Name == store.Name))
        {
            throw CatalogErrors.Taken($"the store {store.Name} exists already");
        }

        if (store.Port != 0 && others.Find(other => other.Port == store.Port) is { } owner)
        {
            throw CatalogErrors.Refused($"port {store.Port} belongs to the store {owner.Name}: choose another");
        }
    }

    public static void RequireVersion(this ClusterState state, int version, string subject)
    {
        if (state.Version < version)
        {
            throw CatalogErrors.Refused(
                $"{subject} cluster version {version}, but it is {state.Version}: upgrade and start every member, without --hold-upgrade");
        }
    }
}
