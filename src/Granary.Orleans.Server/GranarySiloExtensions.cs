using Granary.Client;
using Granary.Hosting.Membership;
using Granary.Hosting.Startup;
using Granary.Orleans;
using Granary.Orleans.Moving;
using Granary.Orleans.Server.Deployments;
using Granary.Orleans.Server.KeyStreams;
using Granary.Orleans.Server.Relay;
using Granary.Orleans.Server.Silos;
using Granary.Orleans.Server.Stores;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Storage;

namespace Orleans.Hosting;

/// <summary>Gives an Orleans application its infrastructure from one Granary store.</summary>
public static class GranarySiloExtensions
{
    /// <summary>
    /// Adds clustering, the default grain storage, <c>PubSubStore</c>, reminders, queue streams and an <see cref="IGranaryClient"/>. A
    /// provider that the application registers itself takes precedence.
    /// </summary>
    /// <remarks>
    /// The configuration decides where the store is. With the connection string <c>granary</c>, it is elsewhere. Otherwise it runs in this
    /// process, with the settings of the section <c>Granary</c>, and by default in a local directory.
    /// </remarks>
    /// <example>
    /// <code>
    /// var builder = WebApplication.CreateBuilder(args);
    /// builder.UseOrleans(silo =&gt; silo.UseGranary());
    /// </code>
    /// </example>
    public static ISiloBuilder UseGranary(this ISiloBuilder silo)
    {
        ArgumentNullException.ThrowIfNull(silo);
        var services = silo.Services;
        if (services.Has<Deployment>())
        {
            return silo;
        }

        // No registration depends on the configuration, which a test host completes only when it builds the application.
        var client = ServiceDescriptor.Singleton(static provider => provider.GetRequiredService<ApplicationStore>().CreateClient());
        ProviderClient.WithdrawDefault(services);
        services.TryAdd(client);
        services.AddSingleton(provider => new Deployment(provider, services, client));
        ApplicationSecret.AddTo(services);
        services.AddSingleton(Deployment.SecretOf);
        ApplicationStore.AddTo(services);
        AddProviders(silo);
        services.AddOptions<SiloOptions>().Configure<Deployment>(NameAfterInstance);
        SiloEndpoints.AddTo(services);
        SiloAdmission.AddTo(services);
        ServiceIdCheck.AddTo(services);
        IgnoredProtection.AddTo(services);
        PlainStart.AddTo(services);
        services.AddSingleton(static provider => provider.GetRequiredService<Deployment>().Server is { } server
            ? new ConfiguredQuota(server.QuotaBackendBytes, server.IsQuotaFromDisk)
            : ConfiguredQuota.OfRemoteStore);
        SharedStoreCheck.AddTo(services);
        Rehearsal.AddTo(services);
        SiloExit.AddTo(services);
        InterruptedStart.AddTo(services);
        UnstoppedSilo.AddTo(services);
        SuccessorConnections.AddTo(services);
        GrainSeparation.KeepApplication(silo);
        Observability.AddTo(silo);
        RelayComposition.AddTo(services);
        ReplicaDelivery.AddTo(services);
        return silo;
    }

    // Orleans gives a silo that has no name a random one, which does not show an operator its instance.
    private static void NameAfterInstance(SiloOptions silo, Deployment deployment)
    {
        if (deployment.InstanceName is { } name)
        {
            silo.SiloName ??= name;
        }
    }

    // One that is registered later replaces these.
    private static void AddProviders(ISiloBuilder silo)
    {
        if (!silo.Services.Has<IMembershipTable>())
        {
            silo.UseGranaryClustering();
        }

        if (!silo.Services.Has<IReminderTable>())
        {
            silo.UseGranaryReminderService();
        }

        string[] storages = [ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME];
        foreach (var name in storages.Where(name => !silo.Services.Has<IGrainStorage>(name)))
        {
            silo.AddGranaryGrainStorage(name);
        }

        silo.AddGranaryQueueStreams(GranaryQueueStreams.ProviderName).AddGranaryDurableSubscriptions();
    }

    private static bool Has<T>(this IServiceCollection services, string? name = null) =>
        services.Any(service => service.ServiceType == typeof(T) && Equals(service.ServiceKey, name));
}
