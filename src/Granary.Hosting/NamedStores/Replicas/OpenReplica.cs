using Granary.Api.Membership;
using Granary.Api.Metrics;
using Granary.Api.Traffic;
using Granary.Backup.Uploading;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Http;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Logging;
using Granary.Hosting.Metrics;
using Granary.Hosting.NamedStores.Routing;
using Granary.Hosting.Stores;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Granary.Settings;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;
using OpenTelemetry.Metrics;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>One run of a named store's replica. It is to its <see cref="StoreHost"/> what the server is to the default store's.</summary>
/// <remarks>
/// It gives the store a lifetime, loggers, meters, HTTP adapters and parts of the budgets of its own, so a failed store stops only itself.
/// </remarks>
internal sealed class OpenReplica : IAsyncDisposable
{
    private readonly ResourceStack _resources = new();
    private readonly ApplicationLifetime _lifetime = new(NullLogger<ApplicationLifetime>.Instance);
    private readonly StoreEnvironment _environment;
    private readonly ServerContext _context;
    private readonly RaftModule _engine;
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
        _engine = new RaftModule(_context, environment.Network, host);
        _store = new StoreHost(_context, environment.Network, _engine);
        Clients = new ReplicaClients(CreateHandler);
        Traffic = new ReplicaTraffic(new StoreTraffic(environment.Options.Time), Clients.Traffic, TimeProvider.System);
    }

    public ReplicaClients Clients { get; }

    public ReplicaTraffic Traffic { get; }

    public ServerStorage? Storage => _store.Storage;

    public BackupMonitor? Backup { get; private set; }

    public RpcMetrics? Calls { get; private set; }

    public RaftEngine? Raft => _engine.Raft;

    public long ReceivedBytes => Raft?.Member.Fetcher.ReceivedBytes ?? 0;

    private IServiceProvider Process => _environment.Services;

    private ServerOptions Options => _context.Options;

    /// <summary>Opens the engine and the replica. A new replica fetches its store here.</summary>
    public Task Open(CancellationToken cancellationToken) => OwnThread.Run(() => _store.Open(cancellationToken)).Unwrap();

    /// <summary>Starts the services. It returns when the replica has caught up, and has a leader.</summary>
    public async Task Start(CancellationToken cancellationToken)
    {
        await Raft!.Member.Registered.WaitAsync(cancellationToken);
        await OwnThread.Run(Build);
        Calls = _store.Services.GetRequiredService<RpcMetrics>();
        AdmitGrains(Options.Named!.Id);
        DeferStop(_store.Stop);
        await _store.Start(cancellationToken);
        _settings = new LiveSettings(Options, _store.Services);
        DeferStop(_ => _settings.Stop());
    }

    public Task Apply(StoreRow row) => _settings!.Apply(row);

    public async Task<string> WhenFailed()
    {
        var services = new ServiceFailure(() => _store.HostedServices);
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

            // Gauges read the store, so they are removed before it is closed.
            _context.Diagnostics.Meters.Dispose();
            await OwnThread.Run(() => _store.DisposeAsync().AsTask()).Unwrap();
        }
    }

    private void Build()
    {
        var services = _store.Registrations;
        services.AddSingleton<IHostApplicationLifetime>(_lifetime).AddSingleton(_context.Diagnostics.Loggers);
        services.AddSingleton(Clients.Calls).AddSingleton(Clients.Traffic).AddSingleton(Traffic.Calls);
        services.AddSingleton(Process.GetRequiredService<ScanSlots>().ForStore());
        services.AddSingleton(Process.GetRequiredService<ResponseBudget>().ForStore());
        services.AddSingleton(Process.GetRequiredService<LeaderConnection>().ForStore(_lifetime.ApplicationStopped));
        services.AddSingleton<ClusterMembers>().AddSingleton<IMembers>(
            provider => new NamedStoreMembers(provider.GetRequiredService<ClusterMembers>(), _environment.Catalog, Options.Named!.Id));
        services.AddGranaryMetrics(_context.Diagnostics.Meters);
        HttpComposition.AddTo(services, Options);

        _store.Build(Process);
        _store.Services.GetRequiredService<MeterProvider>();
        _store.Services.BeginInstruments();
        Backup = _store.Services.GetRequiredService<BackupMonitor>();
    }

    private RequestDelegate CreateHandler()
    {
        var dispatcher = HttpComposition.CreateDispatcher(_store.Services, Options);
        return http =>
        {
            http.RequestServices = _store.Services;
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
