using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>A part of a silo that works in the background, from its <see cref="StartStep"/> until the silo stops.</summary>
internal abstract class SiloWorker : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    protected CancellationToken Stopping => _stopping.Token;

    public abstract void Participate(ISiloLifecycle lifecycle);

    // A host can be disposed of without a stop.
    public void Dispose() => _stopping.Cancel();

    /// <summary>Starts work that ends with <see cref="Stopping"/>, and returns at once.</summary>
    protected Task Begin(Func<CancellationToken, Task> work)
    {
        _running = Task.WhenAll(_running, Task.Run(() => work(Stopping), CancellationToken.None));
        return Task.CompletedTask;
    }

    /// <summary>Cancels the work, and waits for its end or for the timeout.</summary>
    protected async Task End(CancellationToken timeout)
    {
        await _stopping.CancelAsync();
        await _running.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
