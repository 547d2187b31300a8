using System.Runtime.CompilerServices;
using Granary.Client.Connections;

namespace Granary.Client;

/// <summary>
/// Distributed locks and leader elections. They use the same keys as <c>etcdctl lock</c> and <c>etcdctl elect</c>, so both kinds of client
/// exclude each other.
/// </summary>
public static class GranaryCoordination
{
    /// <summary>The default TTL of a lock or leadership: how long it remains held after its holder crashes or disconnects.</summary>
    public static TimeSpan DefaultTimeToLive { get; } = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan MaxRevokeWait = TimeSpan.FromSeconds(1);

    /// <summary>Acquires a lock, waiting until it is free. Waiters acquire it in the order of their requests.</summary>
    /// <param name="client">The client.</param>
    /// <param name="name">
    /// The name of the lock. The lock owns all keys that start with this name and a slash, so no other lock's name may start that way.
    /// </param>
    /// <param name="timeToLive">
    /// How long the lock remains held after its holder crashes or disconnects, or null for <see cref="DefaultTimeToLive"/>.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the wait and leaves the queue.</param>
    /// <returns>The lock. Dispose of it to release it.</returns>
    /// <exception cref="LeaseLostException">
    /// The waiter's lease was lost, for example because no server was reachable for its TTL.
    /// </exception>
    /// <example>
    /// <code>
    /// await using var held = await client.LockAsync("locks/report");
    /// // The write is applied only if the lock is still held.
    /// await client.Txn().If(When.Exists(held.Key)).Then(Op.Put("report", "done")).CommitAsync(held.Lost);
    /// </code>
    /// </example>
    public static async Task<HeldLock> LockAsync(
        this IGranaryClient client, Bytes name, TimeSpan? timeToLive = null, CancellationToken cancellationToken = default) =>
        (await Hold(client, name, timeToLive, waits: true, default, static (_, lease, key, revision) => new HeldLock(lease, key, revision), cancellationToken).ConfigureAwait(false))!;

    /// <summary>Acquires a lock if it is free, without waiting.</summary>
    /// <param name="client">The client.</param>
    /// <param name="name">The name of the lock.</param>
    /// <param name="timeToLive">
    /// How long the lock remains held after its holder crashes or disconnects, or null for <see cref="DefaultTimeToLive"/>.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>The lock, or null if another client holds it or is waiting for it.</returns>
    public static Task<HeldLock?> TryLockAsync(
        this IGranaryClient client, Bytes name, TimeSpan? timeToLive = null, CancellationToken cancellationToken = default) =>
        Hold(client, name, timeToLive, waits: false, default, static (_, lease, key, revision) => new HeldLock(lease, key, revision), cancellationToken);

    /// <summary>Campaigns in an election and waits until this client is the leader.</summary>
    /// <param name="client">The client.</param>
    /// <param name="election">The name of the election.</param>
    /// <param name="value">The value that the leader publishes, such as its address.</param>
    /// <param name="timeToLive">
    /// How long the leadership lasts after the leader crashes or disconnects, or null for <see cref="DefaultTimeToLive"/>.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the campaign.</param>
    /// <returns>The leadership. Dispose of it to resign.</returns>
    /// <exception cref="LeaseLostException">
    /// The candidate's lease was lost, for example because no server was reachable for its TTL.
    /// </exception>
    /// <example>
    /// <code>
    /// await using var leadership = await client.CampaignAsync("elections/scheduler", Environment.MachineName);
    /// await RunSchedulerAsync(leadership.Lost);
    /// </code>
    /// </example>
    public static async Task<Leadership> CampaignAsync(
        this IGranaryClient client, Bytes election, Bytes value, TimeSpan? timeToLive = null, CancellationToken cancellationToken = default) =>
        (await Hold(client, election, timeToLive, waits: true, value, static (client, lease, key, revision) => new Leadership(client, lease, key, revision), cancellationToken).ConfigureAwait(false))!;

    /// <summary>Returns the leader's key and published value, or null if the election has no leader.</summary>
    public static async Task<KeyValue?> GetLeaderAsync(this IGranaryClient client, Bytes election, CancellationToken cancellationToken = default) =>
        (await Leader(client, election, cancellationToken).ConfigureAwait(false)).Leader;

    /// <summary>
    /// Yields the current leader, then again whenever the leader or its value changes. Yields null while there is no leader. Changes in
    /// quick succession may be coalesced into the last one.
    /// </summary>
    public static async IAsyncEnumerable<KeyValue?> ObserveLeaderAsync(
        this IGranaryClient client, Bytes election, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var firstRead = Retry.WhileThrottled(() => Leader(client, election, cancellationToken), cancellationToken);
        var (leader, revision) = await firstRead.ConfigureAwait(false);
        yield return leader;
        while (true)
        {
            var options = WatchOptions.After(revision);
            await using var updates = client.WatchAsync(Contender.All(election), options, cancellationToken)
                .GetAsyncEnumerator(cancellationToken);
            var hasNext = true;
            while (hasNext)
            {
                // The leader is read again even if the watch ended with a compaction.
                hasNext = await updates.HasNext().ConfigureAwait(false);
                var before = leader;
                (leader, revision) = await Retry.UntilResponse(() => Leader(client, election, cancellationToken), cancellationToken).ConfigureAwait(false);
                if (leader?.ModRevision != before?.ModRevision || leader?.Key != before?.Key)
                {
                    yield return leader;
                }
            }
        }
    }

    private static async Task<T?> Hold<T>(
        IGranaryClient client,
        Bytes name,
        TimeSpan? timeToLive,
        bool waits,
        Bytes value,
        Func<IGranaryClient, GranaryLease, Bytes, long, T> held,
        CancellationToken cancellationToken)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(client);
        Task<GranaryLease> Grant() => client.GrantLeaseAsync(timeToLive ?? DefaultTimeToLive, cancellationToken);
        var lease = await Retry.WhileThrottled(Grant, cancellationToken).ConfigureAwait(false);
        try
        {
            var contender = new Contender(client, name, lease);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(lease.Lost, cancellationToken);
            var isFirst = await contender.Enter(value, waits, either.Token).ConfigureAwait(false);
            if (!isFirst && waits)
            {
                await contender.WaitUntilFirst(either.Token).ConfigureAwait(false);
                isFirst = true;
            }

            lease.ThrowIfLost();
            if (isFirst)
            {
                lease.LoseWhen(contender.WaitUntilDeleted);
                return held(client, lease, contender.Key, contender.Revision);
            }
        }
        catch (Exception exception)
        {
            var isLost = exception is OperationCanceledException && lease.Lost.IsCancellationRequested && !cancellationToken.IsCancellationRequested;

            // A canceled caller does not wait for an unresponsive server: the lease expires by itself.
            var ending = lease.DisposeAsync().AsTask();
            await ending.WaitAsync(MaxRevokeWait, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (isLost)
            {
                throw new LeaseLostException(lease.Id);
            }

            Failures.ThrowIfCanceled(exception.InnerException as GranaryException, cancellationToken);
            throw;
        }

        // The lease has no key, so nothing depends on its revocation.
        await lease.DisposeAsync().AsTask().EndsWithin(MaxRevokeWait).ConfigureAwait(false);
        return null;
    }

    private static async Task<(KeyValue? Leader, long Revision)> Leader(IGranaryClient client, Bytes election, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(client);
        var oldest = new RangeOptions { Limit = 1, SortBy = SortTarget.CreateRevision };
        var found = await client.RangeAsync(Contender.All(election), oldest, cancellationToken).ConfigureAwait(false);
        return (found.KeyValues is [var leader] ? leader : null, found.Revision);
    }
}
