namespace Granary.Hosting.Lifetime;

/// <summary>
/// Leaves signal handling to the program. The command has its own (<c>Termination</c>), and an embedding application exits as it would without the
/// server.
/// </summary>
internal sealed class NoLifetime : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
