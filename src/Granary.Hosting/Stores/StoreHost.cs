using Granary.Api.Membership;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Replication.Engines;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.Stores;

/// <summary>Opens, runs and closes one store: its engine, replica, roles, services, request pipeline and backup.</summary>
/// <remarks>
/// The server calls the methods in the order of this file, between its own steps. The silo needs the open engine for its membership table,
/// and the store's services need the running silo for their grains. The store therefore opens before the silo exists, starts after it,
/// stops before it, and closes last.
/// </remarks>
internal sealed class StoreHost(ServerContext server, PeerNetwork network, EngineModule engine) : IAsyncDisposable
{
    private readonly ResourceStack _resources = new();
    private readonly StoreContainer _container = new();
    private ClusterGrowth? _growth;
    private BackupService? _backup;

    /// <summary>The replica and the log; null until they are open.</summary>
    public ServerStorage? Storage { get; private set; }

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

    /// <summary>Opens the engine, the replica and the log.</summary>
    /// <exception cref="SettingsException">The data cannot be used.</exception>
    /// <exception cref="EngineFailedException">The engine cannot start.</exception>
    public async Task Open(CancellationToken cancellationToken)
    {
        try
        {
            Storage = await engine.OpenStorage(_resources, cancellationToken);
        }
        catch (Exception exception) when (exception is not (SettingsException or EngineFailedException or OperationCanceledException))
        {
            throw new SettingsException(SystemErrors.Describe(exception));
        }

        if (engine is EmbeddedModule { Storage: { } embedded })
        {
            _growth = new ClusterGrowth(server, network, _resources, embedded, _container);
            Registrations.AddSingleton<IClusterGrowth>(_growth);
        }
    }

    /// <summary>
    /// Registers the store's services, and offers them to the process: to its HTTP adapters, its stream providers and an embedding
    /// application. The silo gets its membership from the engine.
    /// </summary>
    public Task Compose(IServiceCollection process, CancellationToken cancellationToken)
    {
        StoreComposition.AddTo(Registrations, server, engine, Storage!);
        _container.ExportTo(process);
        return engine.AddSiloMembership(process, cancellationToken);
    }

    /// <summary>Creates the store's services, once those of the process exist.</summary>
    public void Build(IServiceProvider process)
    {
        _container.Build(process);
        _backup = _container.GetService<BackupService>();
        if (_container.GetService<SiloConnectionOptions>() is { } middleware)
        {
            network.Connections.Use(middleware);
        }
    }

    /// <summary>Starts the backup, before the silo.</summary>
    public Task StartBackup()
    {
        _backup?.Start();
        return Task.CompletedTask;
    }

    /// <summary>Starts the background work, and joins the cluster. The store can serve requests when this returns.</summary>
    public Task Start(CancellationToken cancellationToken) => _container.Start(cancellationToken);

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

    /// <summary>Stops the backup after the silo, so that it uploads the last write.</summary>
    public Task StopBackup() => _backup?.Stop() ?? Task.CompletedTask;

    /// <summary>Disposes of the services, and closes whatever has been opened.</summary>
    public async ValueTask DisposeAsync()
    {
        await using (_resources)
        {
            await _container.DisposeAsync();
        }
    }
}
