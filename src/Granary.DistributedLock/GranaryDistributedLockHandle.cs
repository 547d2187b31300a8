using Granary.Client;
using Medallion.Threading;

namespace Granary.DistributedLock;

/// <summary>A lock that is held until this is disposed of, or lost.</summary>
public sealed class GranaryDistributedLockHandle : IDistributedSynchronizationHandle
{
    private readonly HeldLock _held;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenRegistration _losing;
    private int _isDisposed;

    internal GranaryDistributedLockHandle(HeldLock held)
    {
        _held = held;

        // The state is not this handle, which the lease's renewals would then keep from being collected. Callbacks run asynchronously, because one
        // may dispose of the handle, which waits for the lease.
        _losing = held.Lost.UnsafeRegister(static lost => _ = ((CancellationTokenSource)lost!).CancelAsync(), _lost);
    }

    /// <summary>Releases the lock of a handle that was abandoned without being disposed of, and signals that as a loss.</summary>
    ~GranaryDistributedLockHandle() => ThreadPool.UnsafeQueueUserWorkItem(static held => _ = held.DisposeAsync().AsTask(), _held, preferLocal: false);

    /// <summary>The fencing revision: each holder's is higher than those of all before. What is protected by the lock refuses a lower one than it has seen.</summary>
    public long Revision => _held.Revision;

    /// <summary>The key by which it is held. A txn with <c>When.Exists(handle.Key)</c> does nothing once the lock is lost.</summary>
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

    /// <summary>Gives it back. Blocks this thread until that is done: rather use <see cref="DisposeAsync"/>.</summary>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        GranaryDistributedLock.Blocking(async () =>
        {
            await DisposeAsync().ConfigureAwait(false);
            return true;
        });
    }

    /// <summary>Gives it back.</summary>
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
