using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.SharedSilo;
using Granary.Hosting.Stores;
using Granary.Settings;

namespace Granary.Hosting.Startup;

/// <summary>The services of the process while its store opens. Creating them finds wrong settings without waiting for a quorum.</summary>
internal sealed class ProcessDraft
{
    private readonly ServerContext _server;
    private readonly StoreHost _store;
    private readonly WebApplicationBuilder _builder;

    // The position of the store's services. The application's follow, so they take precedence, and start last.
    private readonly ServiceDescriptor _placeOfStore;

    /// <exception cref="SettingsException">A file cannot be used, or the application's configuration cannot work.</exception>
    public ProcessDraft(ServerContext server, PeerNetwork network, StoreHost store)
    {
        _server = server;
        _store = store;
        _builder = ProcessComposition.CreateBuilder(server, network, store);
        SecurityComposition.AddTo(_builder.Services, server.Options, server.Diagnostics.Loggers);
        _placeOfStore = ServiceDescriptor.Singleton(this);
        _builder.Services.Add(_placeOfStore);
        if (server.ConfigureSilo is { } configureSilo)
        {
            Checks = ApplicationComposition.AddTo(_builder, configureSilo);
            Checks.ValidateEarly(_builder, server.Options, network);
        }
    }

    /// <summary>Null without an application.</summary>
    public ApplicationChecks? Checks { get; }

    /// <summary>Adds the services that need the open store, and builds the container. It may wait for the cluster.</summary>
    public async Task<WebApplication> Build(CancellationToken cancellationToken)
    {
        var ofStore = new ServiceCollection();
        SecurityComposition.AddStoredCertificates(ofStore, _server.Options, _server.Diagnostics.Loggers);
        await _store.OfferTo(ofStore, cancellationToken);
        ObservedMembershipTable.AddTo(ofStore);

        var services = _builder.Services;
        foreach (var service in ofStore)
        {
            services.Insert(services.IndexOf(_placeOfStore), service);
        }

        services.Remove(_placeOfStore);
        return _builder.Build();
    }
}
