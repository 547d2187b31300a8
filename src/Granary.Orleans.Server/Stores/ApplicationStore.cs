using Granary.Client;
using Granary.Client.Connections;
using Granary.Hosting.Lifetime;
using Granary.Orleans.Server.Deployments;
using Granary.Settings;
using Granary.Streams.Delivery;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;

namespace Granary.Orleans.Server.Stores;

/// <summary>Starts the store of this process before the application's hosted services and its silo, and stops it after them.</summary>
internal sealed partial class ApplicationStore : IHostedLifecycleService, IAsyncDisposable
{
    private readonly IServiceProvider _services;
    private readonly Deployment _deployment;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly string _clusterId;
    private readonly Lazy<SupervisedServer> _server;
    private Task _watching = Task.CompletedTask;
    private bool _isDisposed;

    public ApplicationStore(IServiceProvider services, Deployment deployment, IOptions<ClusterOptions> cluster, ILoggerFactory loggers)
    {
        _services = services;
        _deployment = deployment;
        _loggers = loggers;
        _logger = loggers.CreateLogger("Granary");
        _clusterId = cluster.Value.ClusterId;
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
            remote.LoggerFactory ??= _loggers;
            return new GranaryClient(remote);
        }
        catch (ArgumentException exception)
        {
            throw Deployment.WrongConnection(exception);
        }
    }

    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        if (_deployment.IgnoredSettings is [_, ..] ignored)
        {
            LogIgnored(_logger, ignored, Server is null ? "it connects to another store" : "its store reads only the section Granary");
        }

        if (Server is not { } server)
        {
            return;
        }

        using var use = await server.TryUse(Timeout.InfiniteTimeSpan, cancellationToken);
        if (use is null)
        {
            var failure = await server.Ended;
            throw failure is SettingsException or ServerFailedException
                ? SettingsSection.Explain(failure)
                : new InvalidOperationException($"Granary cannot start: {failure?.Message}", failure);
        }

        if (!_deployment.IsTestCluster)
        {
            var lifetime = _services.GetRequiredService<IHostApplicationLifetime>();
            lifetime.ApplicationStopping.Register(server.BeginDrain);
            _watching = StopApplicationOnFailure(server, lifetime);
        }

        await DescribeDefaultDirectory(cancellationToken);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // The server has a timeout of its own, so it closes its files even if the application has used up its time.
    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    public async ValueTask DisposeAsync()
    {
        if (_server.IsValueCreated && !_deployment.IsTestCluster)
        {
            await _server.Value.DisposeAsync();
            await _watching;
        }
        else if (_server.IsValueCreated && !Interlocked.Exchange(ref _isDisposed, true))
        {
            await TestClusterServers.Release(_clusterId, _deployment.Server!.HasDataDirectory);
        }
    }

    [LoggerMessage(20, LogLevel.Critical, "Stopping the application, because its store has failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);

    [LoggerMessage(
        21,
        LogLevel.Warning,
        "Granary has no configuration, so this instance is a cluster of its own, with its data in {Directory}. " +
        "In a deployment, set Granary:DataDir and the members, or ConnectionStrings:granary.")]
    private static partial void LogUnconfigured(ILogger logger, string directory);

    [LoggerMessage(22, LogLevel.Warning, "This instance ignores {Settings}, because {Reason}.")]
    private static partial void LogIgnored(ILogger logger, string[] settings, string reason);

    private SupervisedServer StartServer()
    {
        var shutdownTimeout = _services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;
        var callTimeout = _services.GetRequiredService<IOptions<GranaryClientOptions>>().Value.CallTimeout;
        var outer = new OuterHost(_loggers, ConfigureSilo, SettingsSection.WithKeys);

        // A shared server outlives the log of the silo that has started it.
        return _deployment.IsTestCluster
            ? new(_deployment.Server! with { LogLevel = LogLevel.Warning }, outer with { Loggers = null }, callTimeout)
            : new(_deployment.Server!, outer, callTimeout);

        void ConfigureSilo(ISiloBuilder silo)
        {
            GrainSeparation.KeepStore(silo);

            // The other members' applications may need the quorum for as long as this one may take to stop.
            silo.Configure<HostOptions>(host => host.ShutdownTimeout = shutdownTimeout);
            silo.Services.AddSingleton<IGrainPropertiesProvider, DeliveryProperties>().AddSingleton<RunningAgent>();
        }
    }

    private async Task StopApplicationOnFailure(SupervisedServer server, IHostApplicationLifetime lifetime)
    {
        if (await server.Ended is { } failure)
        {
            LogFailed(_logger, failure.Message);
            Environment.ExitCode = _deployment.IsTest ? Environment.ExitCode : ServerFailedException.ExitCode;
            lifetime.StopApplication();
        }
    }

    private async Task DescribeDefaultDirectory(CancellationToken cancellationToken)
    {
        if (_deployment is not { DefaultDirectory: { } directory, Server.HasDataDirectory: true })
        {
            return;
        }

        // It is in the project's folder. Several instances may write the file concurrently, and none needs it.
        await File.WriteAllTextAsync(Path.Combine(directory, ".gitignore"), "*\n", cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_deployment.IsUnconfigured && !_services.GetRequiredService<IHostEnvironment>().IsDevelopment())
        {
            LogUnconfigured(_logger, directory);
        }
    }
}
