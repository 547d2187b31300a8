using Granary.Client;
using Grpc.Core;
using Medallion.Threading;

namespace Granary.DistributedLock;

/// <summary>
/// A distributed mutex, compatible with <c>etcdctl lock</c> and <see cref="GranaryCoordination.LockAsync"/>. Waiters acquire it in the
/// order of their requests.
/// </summary>
/// <example>
/// <code>
/// var reportLock = new GranaryDistributedLock("locks/report", client);
/// await using var handle = await reportLock.AcquireAsync(TimeSpan.FromSeconds(30));
/// await WriteReportAsync(handle.HandleLostToken);
/// </code>
/// </example>
public sealed class GranaryDistributedLock : IDistributedLock
{
    // The time for the round trips of an attempt that does not wait. It covers a failover.
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(4);

    private readonly IGranaryClient _client;
    private readonly TimeSpan? _timeToLive;

    /// <summary>Creates a lock without acquiring it.</summary>
    /// <param name="name">
    /// The name of the lock. The lock owns all keys that start with this name and a slash, so no other lock's name may start that way.
    /// </param>
    /// <param name="client">The client.</param>
    /// <param name="timeToLive">
    /// How long the lock remains held after its holder crashes or disconnects, or null for
    /// <see cref="GranaryCoordination.DefaultTimeToLive"/>.
    /// </param>
    public GranaryDistributedLock(string name, IGranaryClient client, TimeSpan? timeToLive = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(client);
        if (timeToLive is { } time)
        {
            ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(time, TimeSpan.Zero, nameof(timeToLive));
        }

        (Name, _client, _timeToLive) = (name, client, timeToLive);
    }

    /// <inheritdoc/>
    public string Name { get; }

    /// <summary>Tries to acquire the lock within a timeout. Blocks the calling thread; prefer <see cref="TryAcquireAsync"/>.</summary>
    /// <param name="timeout">
    /// How long to wait. Zero acquires the lock only if it is free; <see cref="Timeout.InfiniteTimeSpan"/> waits indefinitely.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A handle that releases the lock, or null if another holder still has it at the timeout.</returns>
    public GranaryDistributedLockHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        Blocking.Run(() => TryAcquireAsync(timeout, cancellationToken).AsTask());

    /// <summary>Acquires the lock. Blocks the calling thread; prefer <see cref="AcquireAsync"/>.</summary>
    /// <param name="timeout">How long to wait, or null to wait indefinitely.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="TimeoutException">The timeout elapsed.</exception>
    public GranaryDistributedLockHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Blocking.Run(() => AcquireAsync(timeout, cancellationToken).AsTask());

    /// <summary>Tries to acquire the lock within a timeout.</summary>
    /// <param name="timeout">
    /// How long to wait. Zero acquires the lock only if it is free; <see cref="Timeout.InfiniteTimeSpan"/> waits indefinitely.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A handle that releases the lock, or null if another holder still has it at the timeout.</returns>
    /// <exception cref="GranaryException">No server responded, or the request was rejected.</exception>
    public ValueTask<GranaryDistributedLockHandle?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        TryAcquireWithin(Validated(timeout), cancellationToken);

    /// <summary>Acquires the lock.</summary>
    /// <param name="timeout">How long to wait, or null to wait indefinitely.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="TimeoutException">The timeout elapsed.</exception>
    /// <exception cref="GranaryException">No server responded, or the request was rejected.</exception>
    public ValueTask<GranaryDistributedLockHandle> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AcquireWithin(Validated(timeout ?? Timeout.InfiniteTimeSpan), cancellationToken);

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Upcast<GranaryDistributedLockHandle?, IDistributedSynchronizationHandle?>(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Upcast<GranaryDistributedLockHandle, IDistributedSynchronizationHandle>(AcquireAsync(timeout, cancellationToken));

    // Not in an async method: DistributedLock's contract is to throw this synchronously.
    private static TimeSpan Validated(TimeSpan timeout) => (timeout >= TimeSpan.Zero || timeout == Timeout.InfiniteTimeSpan) && timeout.TotalMilliseconds <= int.MaxValue
        ? timeout
        : throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "A timeout must be between zero and 24 days, or infinite.");

    private static async ValueTask<TBase> Upcast<T, TBase>(ValueTask<T> task)
        where T : TBase => await task.ConfigureAwait(false);

    private async ValueTask<GranaryDistributedLockHandle> AcquireWithin(TimeSpan timeout, CancellationToken cancellationToken) =>
        await TryAcquireWithin(timeout, cancellationToken).ConfigureAwait(false) ?? throw new TimeoutException($"The lock '{Name}' could not be acquired within {timeout}.");

    private async ValueTask<GranaryDistributedLockHandle?> TryAcquireWithin(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var held = await TryLockWithin(timeout, cancellationToken).ConfigureAwait(false);
        return held is null ? null : new GranaryDistributedLockHandle(held);
    }

    private async Task<HeldLock?> TryLockWithin(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (timeout == TimeSpan.Zero)
        {
            return await _client.TryLockAsync(Name, _timeToLive, cancellationToken).ConfigureAwait(false);
        }

        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        waiting.CancelAfter(timeout);

        // The timeout limits the wait for another holder. It must not cut short the round trips that acquire a free lock.
        if (timeout != Timeout.InfiniteTimeSpan && timeout < AttemptTimeout)
        {
            var held = await TryOnce(cancellationToken).ConfigureAwait(false);
            if (held is not null || waiting.IsCancellationRequested)
            {
                return held;
            }
        }

        try
        {
            return await _client.LockAsync(Name, _timeToLive, waiting.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (waiting.IsCancellationRequested)
        {
            // A wait also times out in an outage. Only a server's response shows that the lock is held.
            cancellationToken.ThrowIfCancellationRequested();
            return await TryOnce(cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<HeldLock?> TryOnce(CancellationToken cancellationToken)
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        attempt.CancelAfter(AttemptTimeout);
        try
        {
            return await _client.TryLockAsync(Name, _timeToLive, attempt.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException exception) when (attempt.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var cause = exception.InnerException as GranaryException;
            throw new GranaryException(
                $"It is unknown whether the lock '{Name}' is free: {cause?.Message ?? "No server has responded."}",
                cause?.StatusCode ?? StatusCode.DeadlineExceeded,
                mayHaveHappened: false,
                cause);
        }
    }
}
