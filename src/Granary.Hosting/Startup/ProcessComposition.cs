using Granary.Hosting.Engines;
using Granary.Hosting.Http;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Memory;
using Granary.Hosting.NamedStores;
using Granary.Hosting.Stores;
using Granary.Hosting.Tracing;
using Microsoft.Extensions.Hosting.Systemd;

namespace Granary.Hosting.Startup;

/// <summary>Registers the services of the process that need no open store. Hosted services start in this order, and Kestrel last.</summary>
internal static class ProcessComposition
{
    public static WebApplicationBuilder CreateBuilder(ServerContext server, PeerNetwork network, StoreHost store)
    {
        var options = server.Options;
        var builder = ListenerComposition.CreateBuilder(
            options, server.Diagnostics.Meters, hasApplication: server.ConfigureSilo is not null, server.Outer?.Loggers);
        var services = builder.Services;
        services.AddSingleton(options).AddSingleton(server.Restart).AddSingleton(store);
        builder.UseOrleans(silo => silo.AddServer(server, network, store));

        // Named stores start after the default store, whose state has their catalog, and stop before it.
        NamedStoreComposition.AddTo(services, server, network, store.Catalog);
        if (server.IsProgram)
        {
            // Notifies systemd of readiness and shutdown. The configured log format is kept.
            services.AddSystemd();
            services.AddSingleton<ISystemdNotifier, RestartingNotifier>();
        }

        if (server.IsProgram && !server.HasApplication)
        {
            // This service forces garbage collections, a decision that an embedding application makes for itself.
            services.AddSingleton<IServerHeap, ServerHeap>().AddHostedService<MemoryReturn>();
        }

        if (!server.HasApplication)
        {
            services.AddSingleton(new OwnCommandLine());
        }

        HttpComposition.AddTo(services, options);
        services.AddGranaryTracing(options);
        return builder;
    }
}
