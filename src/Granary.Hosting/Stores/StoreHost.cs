using Granary.Api.Membership;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Stores;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.Stores;

/// <summary>Opens, runs and closes one store: its engine, replica, roles, services, request pipeline and backup.</summary>
/// <remarks>
/// Every store takes the same steps, and has one container:
/// <list type="number">
/// <item><see cref="Open"/> opens its files and its engine, and registers its services.</item>
/// <item><see cref="Build"/> creates those services. They see only each other and the <see cref="ProcessServices"/>.</item>
/// <item><see cref="Start"/> joins its cluster, for which its grains need a running silo.</item>
/// </list>
/// A named store takes them in a row. The default store's engine has the silo's membership table, so the server creates the silo between
/// them. That store opens before the silo exists, runs while the silo can host its grains, and closes last.
/// </remarks>
internal sealed class StoreHost(ServerContext server, PeerNetwork network, EngineModule engine) : IAsyncDisposable
{
    private readonly ResourceStack _resources = new();
    private readonly StoreContainer _container = new();
    private readonly TaskCompletionSource<StoreCatalog> _catalog = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ClusterGrowth? _growth;
    private volatile RaftModule? _raft;

    /// <summary>The replica and the log; null until they are open.</summary>
    public ServerStorage? Storage { get; private set; }

    /// <summary>The default store has the catalog of named stores once it is on Raft. A single server gets it only if it grows.</summary>
    public Task<StoreCatalog> Catalog => _catalog.Task;

    /// <summary>The registrations of the store's services, which can be changed until <see cref="Build"/>.</summary>
    public IServiceCollection Registrations => _container.Registrations;

    /// <summary>The store's services, from which its grains get their dependencies.</summary>
    public IServiceProvider Services => _container;

    public IReadOnlyList<IHostedService> HostedServices => [.. _container.HostedServices, .. _growth?.HostedServices ?? []];

    /// <summary>Completes with the reason when the open engine can no longer be used.</summary>
    public Task<string> EngineFailed => _growth?.Failed ?? engine.Failed;

    /// <summary>Why the log or the replica can no longer be written; null while both can.</summary>
    public string? WriteFailure => Storage?.Log.Failure ?? Storage?.Replica.Store.Failure;

    /// <inheritdoc cref="EngineModule.RestartsFailedSilo"/>
    public bool RestartsFailedSilo => engine.RestartsFailedSilo || _growth?.Members is not null;

    /// <summary>Opens the engine, the replica and the log, and registers the services.</summary>
    /// <exception cref="SettingsException">The data cannot be used.</exception>
    /// <exception cref="EngineFailedException">The engine cannot start.</exception>
    public async Task Open(CancellationToken cancellationToken)
    {
        StoreComposition.AddTokens(Registrations, server.Options, server.Diagnostics.Loggers);
        try
        {
            await RestoreAtStart.Run(server, network, cancellationToken);
            Storage = await engine.OpenStorage(_resources, cancellationToken);
        }
        catch (Exception exception) when (exception is not (SettingsException or EngineFailedException or OperationCanceledException))
        {
            throw new SettingsException(SystemErrors.Describe(exception));
        }

        StoreComposition.AddTo(Registrations, server, engine, Storage);
        if (engine is EmbeddedModule { Storage: { } embedded })
        {
            _growth = new ClusterGrowth(server, network, _resources, embedded, _container, OpenCatalog);
            Registrations.AddSingleton<IClusterGrowth>(_growth);
        }
        else if (engine is RaftModule raft && server.Options.Named is null)
        {
            OpenCatalog(raft);
        }

        void OpenCatalog(RaftModule module)
        {
            _raft = module;
            _catalog.SetResult(new StoreCatalog(module.Raft!));
        }
    }

    /// <summary>Offers the default store's services to the process, and its membership to the silo.</summary>
    public Task OfferTo(IServiceCollection process, CancellationToken cancellationToken)
    {
        _container.ExportTo(process);
        return engine.AddSiloMembership(process, cancellationToken);
    }

    /// <summary>Creates the store's services, once those of the process exist.</summary>
    public void Build(IServiceProvider process)
    {
        _container.Build(process, isNamed: server.Options.Named is not null);
        if (_container.GetService<SiloConnectionOptions>() is { } middleware)
        {
            network.Connections.Use(middleware);
        }
    }

    /// <summary>Starts the background work, and joins the cluster. The store can serve requests when this returns.</summary>
    public Task Start(CancellationToken cancellationToken)
    {
        _container.GetService<BackupService>()?.Start();
        return _container.Start(cancellationToken);
    }

    /// <summary>Completes with the reason when the log, the replica or the engine has failed.</summary>
    public async Task<string> WhenFailed()
    {
        await Task.WhenAny(Storage!.Log.Failed, Storage.StoreFailed, EngineFailed);
        return WriteFailure ?? await EngineFailed;
    }

    /// <summary>Relinquishes leadership, and stops the background work.</summary>
    public async Task Stop(CancellationToken cancellationToken)
    {
        try
        {
            if (_growth is not null)
            {
                await _growth.Stop(cancellationToken);
            }
        }
        finally
        {
            await _container.Stop(cancellationToken);
        }
    }

    /// <inheritdoc cref="RaftModule.ReleaseVote"/>
    public async Task<bool> ReleaseVote() => _raft is { } raft && await raft.ReleaseVote();

    /// <summary>Disposes of the services, and closes whatever has been opened.</summary>
    public async ValueTask DisposeAsync()
    {
        await using (_resources)
        {
            await _container.DisposeAsync();
        }
    }
}
