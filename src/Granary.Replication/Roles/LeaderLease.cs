namespace Granary.Replication.Roles;

/// <summary>The leader lease: the time, by this process's clock, until which no other member can become the leader.</summary>
/// <param name="electionTimeout">How long followers wait without seeing a heartbeat before one of them takes over.</param>
/// <param name="clock">A clock that keeps running while the machine is suspended.</param>
/// <param name="lost">Canceled when this process learns that it is no longer the leader.</param>
/// <remarks>
/// <para>
/// The leader may be configured to serve linearizable reads from it, without a round trip. The invariant is that the lease ends before any
/// follower may take over. A follower takes over only after it has seen the heartbeat counter unchanged for the full election timeout on
/// its own clock. The leader counts from when it sent the last acknowledged heartbeat, which is earlier than any follower can have seen it,
/// and uses only 90% of the election timeout. So clocks need not agree on the time, only approximately on its rate. A leader that resigns
/// ends its lease before it releases the leadership row.
/// </para>
/// <para>
/// A read checks the lease after the request arrives and before it reads. If the lease is valid at that moment, no later leader can have
/// acknowledged a write before the request arrived, so the local replica has every such write. If it has lapsed, the read needs a round
/// trip.
/// </para>
/// <para>
/// The safety of appends does not depend on the lease: the database checks the term in every append, so a deposed leader cannot append even
/// if it has not yet noticed the new term. If a hypervisor pauses the machine without its clock advancing, a deposed leader can serve stale
/// reads for the rest of its lease.
/// </para>
/// </remarks>
public sealed class LeaderLease(TimeSpan electionTimeout, TimeProvider clock, CancellationToken lost)
{
    // The remaining 10% allows for clocks that run at different rates.
    private const double Margin = 0.9;

    private long _until;

    /// <summary>Whether the lease is valid now, so that no other member can be the leader.</summary>
    public bool Holds => clock.GetTimestamp() < Interlocked.Read(ref _until) && !lost.IsCancellationRequested;

    /// <summary>Extends the lease after a heartbeat has been acknowledged. Only one thread extends it.</summary>
    /// <param name="sentAt">The timestamp at which it was sent.</param>
    /// <param name="shorterTimeout">The election timeout of the followers, if it may be shorter than this member's.</param>
    public void Extend(long sentAt, TimeSpan? shorterTimeout = null)
    {
        var until = sentAt + (long)((shorterTimeout ?? electionTimeout).TotalSeconds * Margin * clock.TimestampFrequency);
        Interlocked.Exchange(ref _until, Math.Max(_until, until));
    }

    /// <summary>Ends the lease, so that another member may safely become the leader.</summary>
    public void End() => Interlocked.Exchange(ref _until, 0);
}
