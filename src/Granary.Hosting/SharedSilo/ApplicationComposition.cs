using Granary.Hosting.Internals;
using Granary.Hosting.Membership;
using Granary.Hosting.Startup;
using Granary.Streams;
using Granary.Streams.Registry;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Hosting.SharedSilo;

/// <summary>Adds an embedding application to the server's silo, and separates it from the store.</summary>
internal static class ApplicationComposition
{
    /// <summary>Returns the checks to run once the container is built.</summary>
    public static ApplicationChecks AddTo(WebApplicationBuilder builder, Action<ISiloBuilder> configureSilo)
    {
        var services = builder.Services;
        var own = services.ToList();
        builder.UseOrleans(configureSilo);
        var added = services.Except(own).ToList();

        var hasReminders = added.Exists(static service => service.ServiceType == typeof(IReminderTable));
        var traits = SiloTraits.ReportsPhase | SiloTraits.Application | (hasReminders ? SiloTraits.Reminders : SiloTraits.None);
        services.AddSingleton(provider => new SiloTraitCache(traits, provider)).AddSingleton<RingOracle>();
        services.ReplaceOracle<RingOracle>(OrleansInternals.Ring);

        services.AddSingleton<StoreGrainTypes>();
        ApplicationFilters.AddTo(services, added);
        AddLifecycle(services);

        // The silo's own agent delivers the subscriptions of Granary.Orleans, so that operators can list them.
        var checks = new ApplicationChecks(added);
        if (checks.UsesEmbeddedStore && added.Exists(static service => service.ServiceType == typeof(IConfigureOptions<ClientBindings>)))
        {
            services.Configure<ClientBindings>(static bindings => bindings.IsSameStore = true);
            builder.UseOrleans(static silo => silo.AddGranaryDurableSubscriptions());
        }

        return checks;
    }

    private static void AddLifecycle(IServiceCollection services)
    {
        ActivationGate.AddTo(services);
        services.AddSingleton<SiloLifecycleSubject, SharedSiloLifecycle>().AddSingleton<ApplicationLifecycle>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(
            static provider => provider.GetRequiredService<ApplicationLifecycle>());
        services.Decorate<IServer>(static (kestrel, _) => new BackgroundStopServer(kestrel));
        SiloHostStep.AddTo(services);

        // Orleans' own limit for a deactivation includes the wait for a running call, and must not cut a longer stop short.
        services.AddOptions<GrainCollectionOptions>().PostConfigure<IOptions<HostOptions>>(static (grains, host) =>
        {
            var timeout = host.Value.ShutdownTimeout;
            if (grains.DeactivationTimeout == GrainCollectionOptions.DEFAULT_DEACTIVATION_TIMEOUT && timeout > grains.DeactivationTimeout)
            {
                grains.DeactivationTimeout = timeout;
            }
        });
    }
}
