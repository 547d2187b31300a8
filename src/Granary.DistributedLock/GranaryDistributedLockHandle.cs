using Granary.Client;
using Medallion.Threading;

namespace Granary.DistributedLock;

/// <summary>An acquired lock. It is held until this handle is disposed of or the lock is lost.</summary>
public sealed class GranaryDistributedLockHandle : IDistributedSynchronizationHandle
{
    private readonly HeldLock _held;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenRegistration _losing;
    private int _isDisposed;

    internal GranaryDistributedLockHandle(HeldLock held)
    {
        _held = held;

        // The state is not this handle, which the lease's renewals would then keep from being collected.
        _losing = held.Lost.UnsafeRegister(static lost => ((CancellationTokenSource)lost!).Cancel(), _lost);
    }

    /// <summary>Releases the lock of a handle that was abandoned without being disposed of, and signals that as a loss.</summary>
    ~GranaryDistributedLockHandle() => ThreadPool.UnsafeQueueUserWorkItem(static held => _ = held.DisposeAsync().AsTask(), _held, preferLocal: false);

    /// <summary>
    /// The fencing token: a revision that is higher than that of every earlier holder. A protected resource should reject a token lower
    /// than the highest it has seen.
    /// </summary>
    public long Revision => _held.Revision;

    /// <summary>
    /// The key that represents the lock. Guard a transaction with <c>When.Exists(handle.Key)</c> so that it has no effect once the lock is
    /// lost.
    /// </summary>
    public Bytes Key => _held.Key;

    /// <summary>Canceled when the lock is lost: its key was deleted, its lease was revoked, or no server was reachable for its TTL. Releasing the lock does not cancel it.</summary>
    /// <exception cref="ObjectDisposedException">The handle has been disposed of.</exception>
    public CancellationToken HandleLostToken
    {
        get
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
            return _lost.Token;
        }
    }

    /// <summary>Throws if the lock is lost or released. It also checks the clock, so it detects a pause of this process.</summary>
    /// <exception cref="LeaseLostException">Another client may have the lock.</exception>
    public void ThrowIfLost() => _held.ThrowIfLost();

    /// <summary>Releases the lock. Blocks the calling thread; prefer <see cref="DisposeAsync"/>.</summary>
    public void Dispose()
    {
        GC.SuppressFinalize(this);

        // In a callback of the loss, this completes immediately, and must not wait for the thread pool.
        var disposal = DisposeAsync().AsTask();
        if (disposal.IsCompletedSuccessfully)
        {
            return;
        }

        Blocking.Run(async () =>
        {
            await disposal.ConfigureAwait(false);
            return true;
        });
    }

    /// <summary>Releases the lock.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) == 0)
        {
            GC.SuppressFinalize(this);
            _losing.Unregister();
            await _held.DisposeAsync().ConfigureAwait(false);
        }
    }
}
