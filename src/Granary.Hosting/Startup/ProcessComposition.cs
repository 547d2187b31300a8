using Granary.Hosting.Engines;
using Granary.Hosting.Http;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.NamedStores;
using Granary.Hosting.OrleansClients;
using Granary.Hosting.Stores;
using Granary.Hosting.Tracing;
using Orleans.Configuration;

namespace Granary.Hosting.Startup;

/// <summary>Registers the services of the process. Hosted services start in this order, and Kestrel last.</summary>
internal static class ProcessComposition
{
    /// <summary>Adds the services that need no open store, and so finds wrong settings without waiting for a quorum.</summary>
    /// <exception cref="Settings.SettingsException">A file cannot be used.</exception>
    public static WebApplicationBuilder CreateBuilder(ServerContext server, PeerNetwork network, StoreHost store)
    {
        var options = server.Options;
        var builder = ListenerComposition.CreateBuilder(options, server.Diagnostics.Meters, server.Outer?.Loggers);
        var services = builder.Services;
        services.AddSingleton(options).AddSingleton(server.Restart).AddSingleton(store);
        builder.UseOrleans(silo => silo.AddServer(server, network, store));

        // Named stores start after the default store, whose state has their catalog, and stop before it.
        NamedStoreComposition.AddTo(services, server, network, store.Catalog);
        HttpComposition.AddTo(services, options);
        services.AddGranaryTracing(options);
        SecurityComposition.AddTo(services, options, server.Diagnostics.Loggers);
        return builder;
    }

    /// <summary>Adds the services that need the open store. It may wait for the cluster.</summary>
    public static async Task AddOpenStore(
        IServiceCollection services, ServerContext server, StoreHost store, CancellationToken cancellationToken)
    {
        SecurityComposition.AddStoredCertificates(services, server.Options, server.Diagnostics.Loggers);
        if (server.Options.ListenOrleansUrl is { } gateway)
        {
            var logger = server.Diagnostics.Loggers.CreateLogger<GatewayAccess>();
            var access = new GatewayAccess(gateway, () => store.Storage?.Replica.State.Auth, logger);
            services.AddSingleton(access).Configure<SiloConnectionOptions>(access.AddTo);
        }

        await store.OfferTo(services, cancellationToken);
        ObservedMembershipTable.AddTo(services);
    }
}
