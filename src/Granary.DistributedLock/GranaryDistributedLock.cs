using System.Diagnostics;
using Granary.Client;
using Medallion.Threading;

namespace Granary.DistributedLock;

/// <summary>A lock that one process has at a time. It is the one of <c>etcdctl lock</c> and of <see cref="GranaryCoordination.LockAsync"/>; who waits for it gets it in turn.</summary>
public sealed class GranaryDistributedLock : IDistributedLock
{
    private static readonly TimeSpan FirstAttemptTimeout = TimeSpan.FromSeconds(2);

    private readonly IGranaryClient _client;
    private readonly TimeSpan? _timeToLive;

    /// <param name="name">What is locked. All keys that begin with it and a slash are the lock's, so another lock's name does not begin so either.</param>
    /// <param name="client">The client.</param>
    /// <param name="timeToLive">How long the lock outlives a process that is killed; null: <see cref="GranaryCoordination.DefaultTimeToLive"/>.</param>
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

    /// <summary>Takes the lock, if it can be had in time. Blocks this thread meanwhile: rather use <see cref="TryAcquireAsync"/>.</summary>
    /// <param name="timeout">How long; zero: only if it is free; <see cref="Timeout.InfiniteTimeSpan"/>: until it is.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <returns>Null if it could not be had.</returns>
    public GranaryDistributedLockHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        Blocking(() => TryAcquireAsync(timeout, cancellationToken));

    /// <summary>Takes the lock. Blocks this thread meanwhile: rather use <see cref="AcquireAsync"/>.</summary>
    /// <param name="timeout">How long it may take; null: for ever.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="TimeoutException">It could not be had in time.</exception>
    public GranaryDistributedLockHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Blocking(() => AcquireAsync(timeout, cancellationToken));

    /// <summary>Takes the lock, if it can be had in time.</summary>
    /// <param name="timeout">How long; zero: only if it is free; <see cref="Timeout.InfiniteTimeSpan"/>: until it is.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <returns>Null if it could not be had.</returns>
    /// <exception cref="GranaryException">No server answers, or it refuses.</exception>
    public ValueTask<GranaryDistributedLockHandle?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        TryAcquireWithin(Validated(timeout), cancellationToken);

    /// <summary>Takes the lock.</summary>
    /// <param name="timeout">How long it may take; null: for ever.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="TimeoutException">It could not be had in time.</exception>
    /// <exception cref="GranaryException">No server answers, or it refuses.</exception>
    public ValueTask<GranaryDistributedLockHandle> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AcquireWithin(Validated(timeout ?? Timeout.InfiniteTimeSpan), cancellationToken);

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        Upcast<GranaryDistributedLockHandle?, IDistributedSynchronizationHandle?>(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Upcast<GranaryDistributedLockHandle, IDistributedSynchronizationHandle>(AcquireAsync(timeout, cancellationToken));

    // Away from whatever scheduler this thread has, which may be waiting for this very thread.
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
