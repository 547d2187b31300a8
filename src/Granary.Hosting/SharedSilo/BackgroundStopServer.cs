using Granary.Hosting.Lifetime;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.SharedSilo;

/// <summary>Stops Kestrel concurrently with the application, so that a slow client of the store cannot use up its time to save.</summary>
internal sealed class BackgroundStopServer(IServer kestrel) : IServer
{
    /// <summary>Completes when the clients' calls have ended. The store stops only then.</summary>
    public Task Stopped { get; private set; } = Task.CompletedTask;

    public IFeatureCollection Features => kestrel.Features;

    public Task StartAsync<TContext>(IHttpApplication<TContext> application, CancellationToken cancellationToken)
        where TContext : notnull => kestrel.StartAsync(application, cancellationToken);

    public Task StopAsync(CancellationToken cancellationToken)
    {
        Stopped = Stop(cancellationToken);
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        // The container owns Kestrel.
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(ServerContext.ShutdownTimeout);
        await kestrel.StopAsync(deadline.Token);
    }
}
