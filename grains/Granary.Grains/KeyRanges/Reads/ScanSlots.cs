using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges.Reads;

/// <summary>
/// Limits the concurrent long scans of a silo, because each occupies a CPU and builds its whole response in memory. Scans that find no slot
/// are queued, and rejected once the queue is full.
/// </summary>
public sealed class ScanSlots(int running, int maxWaiting) : IDisposable
{
    private readonly SemaphoreSlim _slots = new(running);
    private int _waiting;

    private ScanSlots? Shared { get; init; }

    /// <summary>Returns the slots of a named store: at most half of these, with a queue of its own.</summary>
    public ScanSlots ForStore() => new(Math.Max(1, running / 2), maxWaiting) { Shared = this };

    /// <exception cref="EtcdException">Too many scans are already waiting.</exception>
    /// <exception cref="OperationCanceledException">The caller canceled the request.</exception>
    public async ValueTask<Slot> Take(CancellationToken cancellationToken)
    {
        if (Interlocked.Increment(ref _waiting) > maxWaiting)
        {
            Interlocked.Decrement(ref _waiting);
            throw new EtcdException(EtcdError.TooManyRequests);
        }

        try
        {
            await _slots.WaitAsync(cancellationToken);
            await TakeShared(cancellationToken);
            return new Slot(_slots, Shared?._slots);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }
    }

    public void Dispose() => _slots.Dispose();

    private async ValueTask TakeShared(CancellationToken cancellationToken)
    {
        try
        {
            await (Shared?._slots.WaitAsync(cancellationToken) ?? Task.CompletedTask);
        }
        catch
        {
            _slots.Release();
            throw;
        }
    }

    /// <summary>The slot of a running scan, released when it is disposed.</summary>
    public readonly struct Slot(SemaphoreSlim slots, SemaphoreSlim? shared) : IDisposable
    {
        public void Dispose()
        {
            shared?.Release();
            slots.Release();
        }
    }
}
