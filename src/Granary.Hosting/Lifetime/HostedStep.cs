namespace Granary.Hosting.Lifetime;

/// <summary>Gives work that the host does not own a position in the order of its start and stop.</summary>
internal sealed class HostedStep(Func<CancellationToken, Task> start, Func<CancellationToken, Task> stop) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken) => start(cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken) => stop(cancellationToken);
}
