using Granary.Grains.Hosting;
using Granary.Hosting.Engines;
using Granary.Hosting.Internals;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.Stores;
using Granary.Replication;
using Granary.WebConsole.GrainDashboard;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Hosting.Startup;

/// <summary>Composes the silo that is in the same process.</summary>
internal static class SiloComposition
{
    public static void AddServer(this ISiloBuilder silo, ServerContext server, PeerNetwork network, StoreHost store)
    {
        var options = server.Options;
        silo.AddGranaryGrains(GrainSettings.Of(options));
        silo.Configure<SiloOptions>(one => one.SiloName = options.Name);
        silo.Services.AddSingleton<SiloFailure>();
        silo.Services.AddSingleton<IFatalErrorHandler>(static services => services.GetRequiredService<SiloFailure>());
        OrleansInternals.LogCategories.Check(silo.Services);
        UnstoppedSilo.AddTo(silo.Services);
        network.ConfigureSilo(silo);
        StoreGrains.AddTo(silo.Services, store.Services);

        // The store's services call grains, so they start after the silo and stop before it.
        silo.Services.AddSingleton<StoreDeparture>().AddSingleton<IHostedService>(
            services => new HostedStep(store.Start, services.GetRequiredService<StoreDeparture>().Run));
        var traits = SiloTraits.ReportsPhase | (server.Outer is null ? SiloTraits.None : SiloTraits.OuterApplication);
        silo.Services.AddSingleton(services => new SiloTraitCache(traits, services));
        if (options.EnableGrainDashboard)
        {
            var startsInBackground = silo.AddGrainDashboard(isAlone: !options.IsCluster);
            OrleansInternals.DashboardStart.Report(startsInBackground, server.Diagnostics.Loggers);
        }

        GrainSeparation.KeepStore(silo);

        // Calls last as long as their client waits: compactions and long scans take their time.
        silo.Configure<SiloMessagingOptions>(messaging =>
        {
            messaging.ResponseTimeout = TimeSpan.FromMinutes(10);
            messaging.CancelRequestOnTimeout = true;
        });

        // By default Orleans preallocates its directory cache for a million grain addresses. Granary's own grains need none.
        silo.Configure<GrainDirectoryOptions>(directory => directory.CacheSize = server.FailsOverGrains ? 50_000 : 5000);
        silo.Configure<GrainCollectionOptions>(collection => collection.CollectionAge = TimeSpan.FromDays(1));

        // Orleans fails every activation while this clock is set back by more than the collection age.
        silo.Services.AddKeyedSingleton<TimeProvider>(TimeProviderNames.ActivationManagement, new SteadyClock());
        if (!server.FailsOverGrains)
        {
            ReduceIdleWork(silo);
        }
    }

    // The store's own grains are not placed by load, and have no precise timers.
    private static void ReduceIdleWork(ISiloBuilder silo)
    {
        silo.Configure<DeploymentLoadPublisherOptions>(static load => load.DeploymentLoadPublisherRefreshTime = TimeSpan.FromSeconds(10));
        string[] areas = [TimeProviderNames.Membership, TimeProviderNames.Messaging, TimeProviderNames.Grains];
        foreach (var area in areas)
        {
            silo.Services.AddKeyedSingleton<TimeProvider>(area, CoarseClock.Instance);
        }
    }
}
