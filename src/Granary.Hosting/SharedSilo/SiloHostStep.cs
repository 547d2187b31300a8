using Granary.Hosting.Internals;
using Granary.Hosting.Startup;
using Microsoft.Extensions.Options;

namespace Granary.Hosting.SharedSilo;

/// <summary>Starts the silo before the other hosted services and stops it after them, even if the host runs those concurrently.</summary>
internal sealed class SiloHostStep(IHostedService silo, HostOptions host) : IHostedLifecycleService
{
    public static void AddTo(IServiceCollection services) => services.Decorate<IHostedService>(
        OrleansInternals.HostedService.FindIn(services),
        static (silo, provider) => new SiloHostStep(silo, provider.GetRequiredService<IOptions<HostOptions>>().Value));

    public Task StartingAsync(CancellationToken cancellationToken) =>
        host.ServicesStartConcurrently ? silo.StartAsync(cancellationToken) : Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) =>
        host.ServicesStartConcurrently ? Task.CompletedTask : silo.StartAsync(cancellationToken);

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) =>
        host.ServicesStopConcurrently ? Task.CompletedTask : silo.StopAsync(cancellationToken);

    public Task StoppedAsync(CancellationToken cancellationToken) =>
        host.ServicesStopConcurrently ? silo.StopAsync(cancellationToken) : Task.CompletedTask;
}
