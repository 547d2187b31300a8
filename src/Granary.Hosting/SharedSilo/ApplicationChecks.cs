using Granary.Client;
using Granary.Hosting.Engines;
using Granary.Hosting.InProcess;
using Granary.Hosting.Startup;
using Granary.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Hosting.SharedSilo;

/// <summary>Finds the configuration of an application that cannot work on the server's silo, or that will lose data.</summary>
/// <param name="added">The application's registrations.</param>
internal sealed class ApplicationChecks(List<ServiceDescriptor> added)
{
    private const string ProviderPackage = "Granary.Orleans";
    private const string OwnMembership = "an embedded server keeps its silo's membership in its own engine";
    private const string RemoveEndpoints = "remove ConfigureEndpoints() and any EndpointOptions from the silo's configuration";

    public bool UsesEmbeddedStore => added.Effective<IGranaryClient>() is null or InProcessClientRegistration;

    /// <summary>Refuses what cannot work. It runs before the silo is built, and before a single server grows.</summary>
    /// <exception cref="SettingsException">The message names the call to remove.</exception>
    public void Validate(IServiceProvider services, ServerOptions options, PeerNetwork network)
    {
        if (IsOfProviderPackage(added.Effective<IMembershipTable>()?.ImplementationType) && UsesEmbeddedStore)
        {
            throw new SettingsException($"remove UseGranaryClustering() from the silo's configuration: {OwnMembership}");
        }

        var primary = services.GetRequiredService<IOptions<DevelopmentClusterMembershipOptions>>().Value.PrimarySiloEndpoint;
        if (options.IsCluster && primary is not null)
        {
            throw new SettingsException(
                $"remove UseLocalhostClustering() or UseDevelopmentClustering() from the silo's configuration: {OwnMembership}");
        }

        var endpoints = services.GetRequiredService<IOptions<EndpointOptions>>().Value;
        var openPort = options.Engine.UsesOrleansListener() ? endpoints.SiloListeningEndpoint?.Port : null;
        if (options.IsCluster && network.AdvertisedPort is { } peerPort && endpoints.SiloPort != peerPort && endpoints.SiloPort != openPort)
        {
            throw new SettingsException($"{RemoveEndpoints}: the silo of a member uses the address of --initial-advertise-peer-urls");
        }
    }

    /// <summary>Runs <see cref="Validate"/> before the container exists, and creates none of the application's services for that.</summary>
    public void ValidateEarly(WebApplicationBuilder builder, ServerOptions options, PeerNetwork network)
    {
        var ofOptions = builder.Services.Where(static service => service.ServiceType.Namespace == typeof(IOptions<>).Namespace);
        using var services = new ServiceCollection().Add(ofOptions).AddSingleton<IConfiguration>(builder.Configuration)
            .AddSingleton(typeof(ILogger<>), typeof(NullLogger<>)).BuildServiceProvider();
        try
        {
            Validate(services, options, network);
        }
        catch (InvalidOperationException)
        {
            // The options depend on another service, so only the container can check them.
        }
    }

    /// <summary>Returns the warnings, once the silo is built.</summary>
    public IEnumerable<string> Advisories(IServiceProvider services, ServerOptions options)
    {
        if (added.Effective<IMembershipTable>() is not null)
        {
            yield return "Remove the clustering provider, such as UseLocalhostClustering(), from the silo's configuration: " +
                $"{OwnMembership}, and cannot form a cluster with members that use another table.";
        }

        var hasGatewayPort = services.GetRequiredService<IOptions<EndpointOptions>>().Value.GatewayPort != 0;
        if (hasGatewayPort && options.ListenOrleansUrl is null && !options.Engine.UsesOrleansListener())
        {
            yield return $"The silo's gateway port stays closed. For Orleans clients, set --listen-orleans-url, and {RemoveEndpoints}.";
        }

        if (!options.Engine.SurvivesRestart())
        {
            yield break;
        }

        foreach (var provider in NamesOf<IStreamProvider>().Where(name => UsesDefaultPubSubStore(services, name)))
        {
            yield return $"The stream provider '{provider}' keeps its subscriptions in an in-memory PubSubStore, which a restart loses. " +
                "To keep them, call AddGranaryGrainStorage(\"PubSubStore\").";
        }

        var storages = NamesOf<IGrainStorage>().Select(name => services.GetKeyedService<IGrainStorage>(name)?.GetType());
        var keepsAllHistory = options.AutoCompaction is { RetentionPeriod.Ticks: 0, RetentionRevisions: 0 }
            && options.AutoCompactionMode != AutoCompactionMode.Adaptive;
        if (keepsAllHistory && UsesEmbeddedStore && storages.Any(IsOfProviderPackage))
        {
            yield return "Grain state is stored without automatic compaction, so each write adds history until the quota stops all " +
                "writes. Set --auto-compaction-retention on every member, for example to 1h.";
        }
    }

    private static bool IsOfProviderPackage(Type? type) => type?.Assembly.GetName().Name == ProviderPackage;

    // Orleans prefers a storage that has the provider's name.
    private bool UsesDefaultPubSubStore(IServiceProvider services, string provider) =>
        !NamesOf<IGrainStorage>().Any(name => name == provider || name == ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME)
        && services.GetKeyedService<IStreamProvider>(provider) is PersistentStreamProvider
        && services.GetOptionsByName<StreamPubSubOptions>(provider).PubSubType != StreamPubSubType.ImplicitOnly;

    private IEnumerable<string> NamesOf<T>() =>
        added.Where(static service => service.ServiceType == typeof(T)).Select(static service => service.ServiceKey).OfType<string>();
}
