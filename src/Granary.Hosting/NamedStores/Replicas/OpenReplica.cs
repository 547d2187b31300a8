using System.Diagnostics.Metrics;
using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Backup.Uploading;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Granary.Hosting.Data;
using Granary.Hosting.Http;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.Logging;
using Granary.Hosting.Metrics;
using Granary.Hosting.NamedStores.Routing;
using Granary.Hosting.Stores;
using Granary.Mvcc.Auth;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Granary.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;
using OpenTelemetry.Metrics;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>One run of a named store's replica. It is to its <see cref="StoreHost"/> what the server is to the default store's.</summary>
/// <remarks>
/// It gives the store a lifetime, loggers, meters and shares of the budgets in place of the process's, so that a store that fails stops
/// only itself. A second container has the HTTP adapters and the metrics, which for the default store are in the process's container.
/// </remarks>
internal sealed class OpenReplica : IServiceProvider, IAsyncDisposable
{
    private readonly ResourceStack _resources = new();
    private readonly StoreContainer _adapters = new();
    private readonly ApplicationLifetime _lifetime = new(NullLogger<ApplicationLifetime>.Instance);
    private readonly Dictionary<Type, object?> _own;
    private readonly StoreEnvironment _environment;
    private readonly ServerContext _context;
    private readonly NamedStoreModule _engine;
    private readonly StoreHost _store;
    private LiveSettings? _settings;

    public OpenReplica(StoreEnvironment environment, StoreRow row, IReplicaHost host, ILoggerFactory loggers)
    {
        _environment = environment;
        _context = environment.Server with
        {
            Options = NamedStoreOptions.Of(environment.Options, row, environment.Directories.PathOf(row.Id)),
            Diagnostics = new Diagnostics(loggers, new StoreMeters(row.Name)),
            SharedBlocks = environment.Blocks,
        };
        _engine = new NamedStoreModule(_context, environment, host);
        _store = new StoreHost(_context, environment.Network, _engine);
        Clients = new ReplicaClients(CreateHandler);
        _own = new()
        {
            [typeof(IHostApplicationLifetime)] = _lifetime,
            [typeof(ILoggerFactory)] = loggers,
            [typeof(IMeterFactory)] = _context.Diagnostics.Meters,
            [typeof(LongRunningCalls)] = Clients.Calls,
            [typeof(ScanSlots)] = Process.GetRequiredService<ScanSlots>().ForStore(),
            [typeof(ResponseBudget)] = Process.GetRequiredService<ResponseBudget>().ForStore(),
            [typeof(ServerRestart)] = null,
            [typeof(IIdentityProviders)] = null,
            [typeof(IStoreAdministration)] = null,
        };
    }

    public ReplicaClients Clients { get; }

    public ServerStorage? Storage => _store.Storage;

    public BackupMonitor? Backup { get; private set; }

    public RaftEngine? Raft => _engine.Raft;

    public long ReceivedBytes => Raft?.Member.Fetcher.ReceivedBytes ?? 0;

    private IServiceProvider Process => _environment.Services;

    private ServerOptions Options => _context.Options;

    public object? GetService(Type serviceType) => _own.TryGetValue(serviceType, out var own) ? own : Process.GetService(serviceType);

    /// <summary>Opens the engine and the replica. A new replica fetches its store here.</summary>
    public Task Open(CancellationToken cancellationToken) => OwnThread.Run(() => _store.Open(cancellationToken)).Unwrap();

    /// <summary>Starts the services. It returns when the replica votes, has caught up, and has a leader.</summary>
    public async Task Start(CancellationToken cancellationToken)
    {
        await _store.Compose(_adapters.Registrations, cancellationToken);
        await OwnThread.Run(Build);
        await _store.StartBackup();
        DeferStop(_ => _store.StopBackup());
        AdmitGrains(Options.Named!.Id);
        DeferStop(_store.Stop);
        await _store.Start(cancellationToken);
        DeferStop(_adapters.Stop);
        await _adapters.Start(cancellationToken);
        _settings = new LiveSettings(Options, _store.Services);
        DeferStop(_ => _settings.Stop());
    }

    public Task Apply(StoreRow row) => _settings!.Apply(row);

    public async Task<string> WhenFailed()
    {
        var services = new ServiceFailure(() => _store.HostedServices.Concat(_adapters.HostedServices));
        return await await Task.WhenAny(_store.WhenFailed(), services.WhenFailed(_lifetime, _context.Diagnostics.Logger));
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await Clients.Close();
            _lifetime.StopApplication();
            await _resources.DisposeAsync();
        }
        finally
        {
            _lifetime.NotifyStopped();
            await OwnThread.Run(CloseStorage).Unwrap();
        }
    }

    private async Task CloseStorage()
    {
        // Gauges read the store, so they are removed before it is closed.
        await using (_store)
        {
            _context.Diagnostics.Meters.Dispose();
            await _adapters.DisposeAsync();
        }
    }

    private void Build()
    {
        _store.Registrations.AddSingleton(Process.GetRequiredService<LeaderConnection>().ForStore(_lifetime.ApplicationStopped));
        _store.Build(this);
        Backup = _store.Services.GetRequiredService<BackupMonitor>();

        var services = _adapters.Registrations;
        services.AddSingleton(_context.Diagnostics.Loggers).AddSingleton(Clients.Traffic);
        services.AddSingleton(Process.GetRequiredService<ConnectionLimit>()).AddSingleton(Process.GetRequiredService<IConfiguration>());
        services.AddGranaryMetrics(_context.Diagnostics.Meters, hasApplication: false);
        HttpComposition.AddTo(services, Options);
        _adapters.Build(this);
        _adapters.GetRequiredService<MeterProvider>();
        _adapters.BeginInstruments();
    }

    private RequestDelegate CreateHandler()
    {
        var dispatcher = HttpComposition.CreateDispatcher(_adapters, Options);
        return http =>
        {
            http.RequestServices = _adapters;
            return dispatcher.Serve(http);
        };
    }

    private void AdmitGrains(ulong id)
    {
        var homes = Process.GetRequiredService<GrainHomes>();
        var activations = Process.GetRequiredService<StoreActivations>();
        homes.Add(id, Storage!.Leadership);
        _resources.Defer(() => homes.Remove(id));
        activations.Open(id, _store.Services);
        DeferStop(deadline => activations.Close(id, deadline));
    }

    private void DeferStop(Func<CancellationToken, Task> stop) => _resources.DeferAsync(async () =>
    {
        using var deadline = new CancellationTokenSource(ServerContext.ShutdownTimeout / 2);
        await stop(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    });
}
