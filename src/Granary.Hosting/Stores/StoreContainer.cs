using Granary.Hosting.Lifetime;

namespace Granary.Hosting.Stores;

/// <summary>Holds the services of a store, and runs its hosted services as the application's host runs those of the process.</summary>
internal sealed class StoreContainer : IServiceProvider, IAsyncDisposable
{
    private readonly List<IHostedService> _started = [];
    private ServiceProvider? _provider;

    /// <summary>The store's own services, all of which are singletons.</summary>
    public IServiceCollection Registrations { get; } = new ServiceCollection();

    public IReadOnlyList<IHostedService> HostedServices { get; private set; } = [];

    /// <summary>Lets another container resolve the store's own services. Both containers may then dispose of one.</summary>
    public void ExportTo(IServiceCollection process)
    {
        foreach (var service in Registrations.Where(static service => service.ServiceType != typeof(IHostedService)))
        {
            if (service.ImplementationInstance is not null)
            {
                // A container disposes of a factory's result, but the replica and the log must outlive it.
                process.Add(service);
            }
            else
            {
                process.AddSingleton(service.ServiceType, _ => this.GetRequiredService(service.ServiceType));
            }
        }
    }

    /// <summary>Adds the <see cref="ProcessServices"/>, which therefore cannot depend on a service that this container creates.</summary>
    public void Build(IServiceProvider process, bool isNamed = false)
    {
        ProcessServices.AddTo(Registrations, process, isNamed);
        _provider = Registrations.BuildServiceProvider();
        HostedServices = [.. _provider.GetServices<IHostedService>()];
    }

    public object? GetService(Type serviceType)
    {
        var provider = _provider ?? throw new InvalidOperationException($"{serviceType} is needed before the store's container is built.");
        return provider.GetService(serviceType);
    }

    /// <summary>Starts the hosted services in order. If one fails later, the server stops.</summary>
    public async Task Start(CancellationToken cancellationToken)
    {
        var lifetime = this.GetRequiredService<IHostApplicationLifetime>();
        foreach (var service in HostedServices)
        {
            _started.Add(service);
            await service.StartAsync(cancellationToken);
            if (service is BackgroundService { ExecuteTask: { } running })
            {
                _ = StopServerIfFailed(running, lifetime);
            }
        }
    }

    /// <summary>Stops the services that were started, in reverse. One that throws does not prevent the others.</summary>
    public async Task Stop(CancellationToken cancellationToken)
    {
        await using var stops = new ResourceStack();
        foreach (var service in _started)
        {
            stops.DeferAsync(() => new ValueTask(service.StopAsync(cancellationToken)));
        }

        _started.Clear();
    }

    public ValueTask DisposeAsync() => _provider?.DisposeAsync() ?? default;

    private static async Task StopServerIfFailed(Task running, IHostApplicationLifetime lifetime)
    {
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!running.IsCompletedSuccessfully && !lifetime.ApplicationStopping.IsCancellationRequested)
        {
            lifetime.StopApplication();
        }
    }
}
