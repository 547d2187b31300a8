using Granary.Api.Services;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.NamedStores.Administration;
using Granary.Replication.Raft.Stores;
using Granary.Settings;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.NamedStores;

/// <summary>Registers the services of the process that host, route to and manage named stores.</summary>
internal static class NamedStoreComposition
{
    public static void AddTo(IServiceCollection services, ServerContext server, PeerNetwork network, Task<StoreCatalog> catalog)
    {
        var listeners = new StoreListeners(server.Options);
        services.AddSingleton(provider => new NamedStoreSet(new StoreEnvironment(server, network, catalog, provider), listeners));
        services.AddHostedService(static provider => provider.GetRequiredService<NamedStoreSet>());
        services.AddSingleton<IStoreAdministration>(
            static provider => new StoreAdministration(provider.GetRequiredService<NamedStoreSet>().Environment));

        // A single server gets the Raft engine when a member is added to it.
        if (server.Options.Engine is Engine.Raft or Engine.Embedded)
        {
            services.AddSingleton(listeners).AddSingleton<IConnectionListenerFactory>(listeners);
            services.AddSingleton<IConnectionRouter>(static provider => provider.GetRequiredService<NamedStoreSet>().Router);
        }
    }
}
