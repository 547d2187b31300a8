using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Grains.Serialization;
using Granary.Orleans;
using Granary.Orleans.Activations;
using Granary.Orleans.Clustering;
using Granary.Orleans.Corrections;
using Granary.Orleans.Directories;
using Granary.Orleans.Leases;
using Granary.Orleans.Moving;
using Granary.Orleans.Registration;
using Granary.Orleans.Reminders;
using Granary.Orleans.Storage;
using Granary.Orleans.Streams;
using Granary.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.LeaseProviders;
using Orleans.Messaging;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;
using Orleans.Serialization.Serializers;

namespace Orleans.Hosting;

/// <summary>
/// Registers Orleans providers that store their data in Granary or etcd. All of them use the <see cref="IGranaryClient"/> registered by
/// <c>AddGranaryClient</c>.
/// </summary>
/// <example>
/// <code>
/// builder.Services.AddGranaryClient(options =&gt; options.Endpoints.Add("http://localhost:2379"));
/// builder.UseOrleans(silo =&gt; silo
///     .UseGranaryClustering()
///     .AddGranaryGrainStorageAsDefault()
///     .UseGranaryReminderService());
/// </code>
/// </example>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The overloads differ in a required parameter.")]
public static class GranaryHostingExtensions
{
    /// <summary>Keeps the cluster's membership table in the store. Silos watch it, so they see membership changes immediately.</summary>
    public static ISiloBuilder UseGranaryClustering(this ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddCommonServices(builder);
        builder.Services.TryAddSingleton<StoreFaultLog>();
        builder.Services.AddSingleton<IMembershipTable, GranaryMembershipTable>();
        builder.Services.TryAddSingleton<OwnRowCheck>();
        builder.Services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, MembershipWatch>());
        ForeignSilos.AddTo(builder.Services);
        PlainStart.AddTo(builder.Services);
        ApplicationSecret.AddTo(builder.Services);
        return builder;
    }

    /// <summary>Configures an Orleans client to discover its gateways from the membership table in the store.</summary>
    public static IClientBuilder UseGranaryClustering(this IClientBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ProtobufCodec.AddTo(builder.Services.AllowClientExceptions());
        builder.Services.AddSingleton<IGatewayListProvider, GranaryGatewayList>();
        ApplicationSecret.AddTo(builder.Services);
        return builder;
    }

    /// <summary>Adds the store as the default grain storage provider.</summary>
    public static ISiloBuilder AddGranaryGrainStorageAsDefault(this ISiloBuilder builder, Action<GranaryGrainStorageOptions>? configure = null) =>
        builder.AddGranaryGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configure);

    /// <summary>Adds the store as a named grain storage provider.</summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="name">The name of the provider.</param>
    /// <param name="configure">Configures the provider, or null for the defaults.</param>
    public static ISiloBuilder AddGranaryGrainStorage(this ISiloBuilder builder, string name, Action<GranaryGrainStorageOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        SubscriberClassCheck.AddTo(builder.Services);
        GranaryStorageServices.AddTo(builder.Services, name, configure);
        builder.Services.ConfigureNamedOptionForLogging<GranaryGrainStorageOptions>(name);
        builder.Services.AddGrainStorage(name, static (services, name) => new GranaryGrainStorage(
            name,
            services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get(name),
            services.GetRequiredService<IGranaryClient>(),
            services.GetRequiredService<IOptions<ClusterOptions>>(),
            services.GetRequiredService<IActivatorProvider>(),
            services.GetRequiredService<StoreFaultLog>(),
            services.GetRequiredService<UnitsOfWork>().Of));
        GrainStates.AddTo(builder.Services);
        builder.Services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, StateChecks>());
        PlainStart.AddTo(builder.Services);
        return builder;
    }

    /// <summary>Keeps the reminder table in the store.</summary>
    public static ISiloBuilder UseGranaryReminderService(this ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddCommonServices(builder);
        builder.AddReminders();
        builder.Services.TryAddSingleton<StoreFaultLog>();
        builder.Services.AddSingleton<IReminderTable, GranaryReminderTable>();
        PlainStart.AddTo(builder.Services);
        return builder;
    }

    /// <summary>Adds the store as the default grain directory.</summary>
    public static ISiloBuilder UseGranaryGrainDirectoryAsDefault(this ISiloBuilder builder) =>
        builder.AddGranaryGrainDirectory(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY);

    /// <summary>Adds the store as a named grain directory.</summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="name">The name of the directory.</param>
    public static ISiloBuilder AddGranaryGrainDirectory(this ISiloBuilder builder, string name)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        AddCommonServices(builder);
        return builder.AddGrainDirectory(name, static (services, name) => new GranaryGrainDirectory(
            name,
            services.GetRequiredService<IGranaryClient>(),
            services.GetRequiredService<IOptions<ClusterOptions>>(),
            services.GetRequiredService<ILogger<GranaryGrainDirectory>>()));
    }

    /// <summary>
    /// Adds the store as the lease provider, which <c>UseLeaseBasedQueueBalancer</c> uses to distribute stream queues among silos, for
    /// example.
    /// </summary>
    public static ISiloBuilder UseGranaryLeaseProvider(this ISiloBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddCommonServices(builder);
        builder.Services.AddSingleton<ILeaseProvider, GranaryLeaseProvider>();
        return builder;
    }

    /// <summary>Adds a provider of <see cref="GranaryQueueStreams"/>.</summary>
    public static ISiloBuilder AddGranaryQueueStreams(this ISiloBuilder builder, string name, Action<GranaryQueueOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        SubscriberClassCheck.AddTo(builder.Services);
        GranaryQueueStreams.AddTo(builder, name, configure);
        UnitsOfWork.AddWithQueuesTo(builder.Services);
        return builder;
    }

    /// <summary>Adds a provider of <see cref="GranaryQueueStreams"/> to an Orleans client, which publishes directly to the store.</summary>
    public static IClientBuilder AddGranaryQueueStreams(
        this IClientBuilder builder, string name, Action<GranaryQueueOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        GranaryQueueStreams.AddTo(builder, name, configure);
        return builder;
    }

    /// <summary>
    /// Lets grains subscribe to keys and prefixes as Orleans streams (<see cref="CommitStream"/>). Each change is delivered in order and at
    /// least once, also if it was made while no silo ran. <c>UseGranary()</c> includes this, so call it there only to set options.
    /// </summary>
    public static ISiloBuilder AddGranaryDurableSubscriptions(
        this ISiloBuilder builder, Action<DurableSubscriptionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddCommonServices(builder);
        KeyStreamServices.AddTo(builder);
        return builder.Configure(configure ?? (static _ => { }));
    }

    private static void AddCommonServices(ISiloBuilder builder)
    {
        ProtobufCodec.AddTo(builder.Services.AllowClientExceptions());
        SubscriberClassCheck.AddTo(builder.Services);
    }
}
