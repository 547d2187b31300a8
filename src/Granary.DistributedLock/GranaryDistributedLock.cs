using System.Diagnostics;
using Granary.Client;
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
    private static readonly TimeSpan FirstAttemptTimeout = TimeSpan.FromSeconds(2);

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
    /// <returns>A handle that releases the lock, or null if the timeout elapsed.</returns>
    public GranaryDistributedLockHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        Blocking(() => TryAcquireAsync(timeout, cancellationToken));

    /// <summary>Acquires the lock. Blocks the calling thread; prefer <see cref="AcquireAsync"/>.</summary>
    /// <param name="timeout">How long to wait, or null to wait indefinitely.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="TimeoutException">The timeout elapsed.</exception>
    public GranaryDistributedLockHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Blocking(() => AcquireAsync(timeout, cancellationToken));

    /// <summary>Tries to acquire the lock within a timeout.</summary>
    /// <param name="timeout">
    /// How long to wait. Zero acquires the lock only if it is free; <see cref="Timeout.InfiniteTimeSpan"/> waits indefinitely.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <returns>A handle that releases the lock, or null if the timeout elapsed.</returns>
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

    // Runs on the thread pool, because the caller's scheduler may need the thread that is blocked here.
    internal static T Blocking<T>(Func<ValueTask<T>> work) => Task.Run(() => work().AsTask()).GetAwaiter().GetResult();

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
        if (timeout == Timeout.InfiniteTimeSpan || timeout >= FirstAttemptTimeout)
        {
            return await Within(timeout, token => _client.LockAsync(Name, _timeToLive, token)!, cancellationToken).ConfigureAwait(false);
        }

        // The timeout limits the wait for another holder. It must not cut short the round trips that acquire a free lock.
        var start = Stopwatch.GetTimestamp();
        var firstTimeout = timeout == TimeSpan.Zero ? Timeout.InfiniteTimeSpan : FirstAttemptTimeout;
        var handle = await Within(firstTimeout, token => _client.TryLockAsync(Name, _timeToLive, token), cancellationToken).ConfigureAwait(false);
        return handle is null && timeout - Stopwatch.GetElapsedTime(start) is var remaining && remaining > TimeSpan.Zero
            ? await Within(remaining, token => _client.LockAsync(Name, _timeToLive, token)!, cancellationToken).ConfigureAwait(false)
            : handle;
    }

    private static async Task<GranaryDistributedLockHandle?> Within(TimeSpan timeout, Func<CancellationToken, Task<HeldLock?>> acquire, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ending.CancelAfter(timeout);
        try
        {
            return await acquire(ending.Token).ConfigureAwait(false) is { } held ? new GranaryDistributedLockHandle(held) : null;
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}
