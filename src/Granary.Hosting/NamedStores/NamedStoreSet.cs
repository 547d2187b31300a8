using System.Collections.Concurrent;
using System.IO.Pipelines;
using Granary.Api.Metrics;
using Granary.Hosting.Listening;
using Granary.Hosting.NamedStores.Replicas;
using Granary.Hosting.NamedStores.Routing;
using Granary.Replication;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores;

/// <summary>Makes this process follow the catalog: it runs the replicas that are placed here, and listens on all stores' ports.</summary>
/// <remarks>Without stores or their files, it has no timer, no thread and no socket.</remarks>
internal sealed class NamedStoreSet : BackgroundService, IStoreHosting
{
    private static readonly TimeSpan ReviewInterval = TimeSpan.FromSeconds(1);

    // A rolling restart must not continue before the replicas are back, but a store without a quorum must not keep this member down.
    private static readonly TimeSpan MaxStartWait = TimeSpan.FromSeconds(15);

    private readonly ConcurrentDictionary<ulong, ReplicaRunner> _runners = new();
    private readonly StoreListeners _listeners;
    private readonly StorePorts _ports;
    private readonly StoreCleanup _cleanup;
    private readonly StoreMonitor _monitor;
    private readonly Signal _runnerEnded = new();
    private bool _hasHadStores;

    public NamedStoreSet(StoreEnvironment environment, StoreListeners listeners)
    {
        Environment = environment;
        _listeners = listeners;
        _ports = new StorePorts(environment.Options, listeners, environment.Server.Diagnostics.Loggers.CreateLogger<StorePorts>());
        _cleanup = new StoreCleanup(environment);
        _monitor = new StoreMonitor(environment, environment.Server.Diagnostics.Loggers.CreateLogger<StoreMonitor>());
        Router = new StoreRouter(environment, id => _runners.GetValueOrDefault(id)?.Clients);
    }

    public StoreEnvironment Environment { get; }

    public StoreRouter Router { get; }

    /// <summary>The call counters of the open replicas.</summary>
    public IEnumerable<RpcMetrics> Calls => _runners.Values.Select(static runner => runner.Calls).OfType<RpcMetrics>();

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        Environment.Network.Port.Hosting = this;
        Environment.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.Register(_ports.Open);
        if (Environment.HasCatalog)
        {
            Follow(Environment.Catalog.State);
        }

        await base.StartAsync(CancellationToken.None);
        var attempts = Task.WhenAll(_runners.Values.Select(static runner => runner.FirstAttempt));
        await attempts.WaitAsync(MaxStartWait, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Ends the connections of all stores, before Kestrel waits for them.</summary>
    public Task CloseToClients()
    {
        _ports.Close();
        return Task.WhenAll([Router.Close(), .. _runners.Values.Select(static runner => runner.Clients?.Close() ?? Task.CompletedTask)]);
    }

    public override Task StopAsync(CancellationToken cancellationToken) => StopReplicas();

    public override void Dispose()
    {
        _ports.Dispose();
        base.Dispose();
    }

    public HostReport Report(HostRequest request)
    {
        if (Environment.HasCatalog)
        {
            Environment.Catalog.Learn(request.Cluster);
            Router.Review(Environment.Catalog.State);
        }

        return new HostReport
        {
            Replicas = { _runners.Values.Select(static runner => runner.Report()) },
            PortErrors = { _ports.Errors(request.Port) },
            Shortage = Environment.Shortage() ?? "",
            DiskBytes = Environment.Server.Disk.TotalBytes,
            DefaultQuotaBytes = Environment.Options.QuotaBackendBytes,
            Headroom = Environment.Headroom(),
            EnforcedSequence = Router.ReviewedSequence,
        };
    }

    public RelayStatus Probe(ulong relay, RelayProbe probe)
    {
        foreach (var store in probe.ClosingStores)
        {
            _runners.GetValueOrDefault(store)?.Clients?.CloseRelayedBy(relay);
        }

        var usable = _runners.Where(static one => one.Value is { HasLeader: true, Clients.IsOpen: true });
        return new RelayStatus { StoresWithLeader = { usable.Select(static one => one.Key) } };
    }

    public bool Serves(ulong storeId) => Router.Serves(storeId);

    public Task ServeRelayed(ulong relay, RelayedClient client, IDuplexPipe connection, CancellationToken cancellationToken) =>
        RelayedConnection.Serve(relay, client, connection, _listeners.Relayed, cancellationToken);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var catalog = await Environment.WhenCatalog.WaitAsync(stoppingToken);
        while (!stoppingToken.IsCancellationRequested)
        {
            Task[] changes = [catalog.NextChange, _runnerEnded.Next, Environment.Directories.RootCreated];
            var state = catalog.State;
            Follow(state);
            var hasFiles = _cleanup.StartIfDue(state, _runners.Keys, stoppingToken);
            var isMonitoring = _monitor.StartIfDue(stoppingToken);
            using var woken = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
            var interval = state.Stores.Count > 0 || hasFiles || isMonitoring ? ReviewInterval : Timeout.InfiniteTimeSpan;
            await Task.WhenAny([.. changes, Task.Delay(interval, CoarseClock.Instance, woken.Token)]);
            await woken.CancelAsync();
        }
    }

    // The replicas hand over their leaderships concurrently, even after the shutdown timeout.
    private async Task StopReplicas()
    {
        await base.StopAsync(CancellationToken.None);
        await Task.WhenAll([.. _runners.Values.Select(static runner => runner.Stop(isRetired: false)), _cleanup.Running, _monitor.Running]);
        Environment.Dispose();
    }

    private void Follow(ClusterState state)
    {
        var host = Environment.Catalog.Host;
        var placed = state.LiveStores().Where(store => store.ReplicaOn(host) is not null).ToDictionary(static store => store.Id);
        foreach (var (id, runner) in _runners)
        {
            if (runner.Ended.IsCompleted)
            {
                _runners.TryRemove(id, out _);
                _cleanup.RequestSweep();
            }
            else if (placed.TryGetValue(id, out var store) && store.ReplicaOn(host)!.Id == runner.ReplicaId)
            {
                runner.Update(store);
            }
            else
            {
                _ = runner.Stop(isRetired: true);
            }
        }

        foreach (var store in placed.Values.Where(store => !_runners.ContainsKey(store.Id)))
        {
            var runner = _runners[store.Id] = new ReplicaRunner(Environment, store);
            _ = runner.Ended.ContinueWith(_ => _runnerEnded.Notify(), TaskScheduler.Default);
        }

        Router.Review(state);
        _ports.Follow(state.LiveStores().Select(static store => store.Port));
        if (state.Stores.Count > 0 && !_hasHadStores)
        {
            _hasHadStores = true;
            var diagnostics = Environment.Server.Diagnostics;
            diagnostics.LogAdvisories(Environment.Options.Stores.Advisories);
            NamedStoreMetrics.ObserveHealth(diagnostics.Meters, _monitor, Environment.Catalog);
            NamedStoreMetrics.ObserveReplicas(diagnostics.Meters, () => _runners.Values, Router);
        }
    }
}
