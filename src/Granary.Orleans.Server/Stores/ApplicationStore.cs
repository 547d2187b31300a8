using Granary.Client;
using Granary.Client.Connections;
using Granary.Hosting.Lifetime;
using Granary.Orleans.Server.Deployments;
using Granary.Settings;
using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;

namespace Granary.Orleans.Server.Stores;

/// <summary>Starts the store of this process before the application's hosted services and its silo, and stops it after them.</summary>
internal sealed partial class ApplicationStore : IHostedLifecycleService, IAsyncDisposable
{
    private readonly IServiceProvider _services;
    private readonly Deployment _deployment;
    private readonly NewStoreCheck _newStore;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly string _clusterId;
    private readonly TimeSpan _shutdownTimeout;
    private readonly Lazy<SupervisedServer> _server;
    private Task _watching = Task.CompletedTask;
    private StoreMemory? _memory;
    private bool _isDisposed;

    public ApplicationStore(IServiceProvider services, Deployment deployment, IOptions<ClusterOptions> cluster, ILoggerFactory loggers)
    {
        _services = services;
        _deployment = deployment;
        _newStore = new NewStoreCheck(deployment, services.GetRequiredService<IHostEnvironment>());
        _loggers = loggers;
        _logger = loggers.CreateLogger("Granary");
        _clusterId = cluster.Value.ClusterId;
        _shutdownTimeout = services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;
        _server = new(() => deployment.IsTestCluster ? TestClusterServers.Acquire(_clusterId, StartServer) : StartServer());
    }

    /// <summary>The server, which its first use starts; null if the store is elsewhere.</summary>
    public SupervisedServer? Server => _deployment.Server is null ? null : _server.Value;

    /// <summary>Where the calls of an application with a server in its process go.</summary>
    public CallRoutes Routes { get; } = new();

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<ApplicationStore>();

        // As the first service, it starts the server while the host is still constructing the silo.
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(static provider =>
        {
            var store = provider.GetRequiredService<ApplicationStore>();
            _ = store.Server;
            return store;
        }));
    }

    public IGranaryClient CreateClient()
    {
        if (_deployment.Remote is not { } remote)
        {
            return new GranaryClient(new RoutedCalls(Routes, _server, _loggers.CreateLogger(Telemetry.Name)), TimeProvider.System);
        }

        try
        {
            if (remote.Secret is not null && _services.GetRequiredService<ApplicationSecret>().Text is null)
            {
                throw new ArgumentException($"move its secret to {ApplicationSecret.Setting}, which also secures this silo's ports.");
            }

            remote.LoggerFactory ??= _loggers;
            return UnusedTls.Refusal(remote) is { } refusal ? throw new ArgumentException(refusal) : new GranaryClient(remote);
        }
        catch (ArgumentException exception)
        {
            throw Deployment.WrongConnection(exception);
        }
    }

    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        DeploymentWarnings.BeforeStart(_deployment, _logger);
        if (Server is not { } server)
        {
            return;
        }

        using var use = await server.TryUse(Timeout.InfiniteTimeSpan, cancellationToken);
        if (use is null)
        {
            var failure = await server.Ended;
            throw failure is SettingsException or ServerFailedException
                ? new OrleansConfigurationException($"Granary cannot start: {Describe(failure)}")
                : new InvalidOperationException($"Granary cannot start: {Describe(failure)}", failure);
        }

        if (!_deployment.IsTestCluster)
        {
            var lifetime = _services.GetRequiredService<IHostApplicationLifetime>();
            lifetime.ApplicationStopping.Register(server.BeginDrain);
            _memory = new StoreMemory(server, canRestart: _deployment.Server!.HasDataDirectory, _shutdownTimeout);
            _watching = StopApplicationOnFailure(_memory.Watch(), lifetime);
        }

        _newStore.RecordStart();
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        DeploymentWarnings.AfterStart(_deployment, _services.GetRequiredService<IHostEnvironment>(), _logger);
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // The server has a timeout of its own, so it closes its files even if the application has used up its time.
    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    public async ValueTask DisposeAsync()
    {
        if (_server.IsValueCreated && !_deployment.IsTestCluster)
        {
            await (_memory?.StopServer() ?? _server.Value.DisposeAsync().AsTask());
            await _watching;
        }
        else if (_server.IsValueCreated && !Interlocked.Exchange(ref _isDisposed, true))
        {
            await TestClusterServers.Release(_clusterId, _deployment.Server!.HasDataDirectory);
        }
    }

    [LoggerMessage(20, LogLevel.Critical, "Stopping the application, because its store has failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);

    private SupervisedServer StartServer()
    {
        var callTimeout = _services.GetRequiredService<IOptions<GranaryClientOptions>>().Value.CallTimeout;
        var outer = new OuterHost(_loggers, SettingsSection.WithKeys, _newStore.Run);

        // A shared server outlives the log of the silo that has started it.
        return _deployment.IsTestCluster
            ? new(_deployment.Server! with { LogLevel = LogLevel.Warning }, outer with { Loggers = null }, ConfigureSilo, callTimeout)
            : new(_deployment.Server!, outer, ConfigureSilo, callTimeout);

        void ConfigureSilo(ISiloBuilder silo)
        {
            _deployment.ClientPort?.OfferToKestrel(silo.Services);
            if (!_deployment.IsNetworkTrusted)
            {
                Exposure.AddUsersCheck(silo.Services, _deployment.Server!);
            }

            // The other members' applications may need the quorum for as long as this one may take to stop.
            silo.Configure<HostOptions>(host => host.ShutdownTimeout = _shutdownTimeout);
            silo.Services.AddSingleton<IGrainPropertiesProvider>(new DeliveryProperties(new ImplicitBindings([])));
        }
    }

    private async Task StopApplicationOnFailure(Task<Exception?> ended, IHostApplicationLifetime lifetime)
    {
        if (await ended is { } failure)
        {
            LogFailed(_logger, Describe(failure));
            Environment.ExitCode = _deployment.IsTest ? Environment.ExitCode : ServerFailedException.ExitCode;
            lifetime.StopApplication();
        }
    }

    private string Describe(Exception? failure) => SettingsSection.Describe(failure?.Message ?? "it was stopped", _deployment.Server!);
}
