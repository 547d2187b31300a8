namespace Granary.Client;

/// <summary>An acquired lock. It is held until it is disposed of or lost.</summary>
public sealed class HeldLock : IAsyncDisposable
{
    private readonly GranaryLease _lease;

    internal HeldLock(GranaryLease lease, Bytes key, long revision) => (_lease, Key, Revision) = (lease, key, revision);

    /// <summary>
    /// The key that represents the lock. Guard a transaction with <c>When.Exists(held.Key)</c> so that it has no effect once the lock is
    /// lost.
    /// </summary>
    public Bytes Key { get; }

    /// <summary>
    /// The fencing token: a revision that is higher than that of every earlier holder. A protected resource should reject a token lower
    /// than the highest it has seen.
    /// </summary>
    public long Revision { get; }

    /// <summary>Canceled when the lock is released or lost: its key was deleted, its lease was revoked, or no server was reachable for its TTL.</summary>
    public CancellationToken Lost => _lease.Lost;

    /// <summary>Throws if the lock is lost or released. It also checks the clock, so it detects a pause of this process.</summary>
    /// <exception cref="LeaseLostException">Another client may have the lock.</exception>
    public void ThrowIfLost() => _lease.ThrowIfLost();

    /// <summary>Releases the lock.</summary>
    public ValueTask DisposeAsync() => _lease.DisposeAsync();
}
