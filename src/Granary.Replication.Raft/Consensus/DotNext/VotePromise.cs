namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>
/// The follower's side of the leader lease: after each request from a leader, it votes for no candidate, itself included, for one election timeout.
/// </summary>
/// <remarks>
/// The library has a similar rule, but it does not cover a process that has just started and forgotten its promise, or a snapshot that is not installed. It
/// also checks the rule before it takes its lock, so a vote can overtake the heartbeat that forbids it.
/// </remarks>
internal sealed class VotePromise(TimeSpan duration, TimeProvider clock)
{
    private long _until;

    public bool IsInForce => clock.GetTimestamp() < Interlocked.Read(ref _until);

    /// <summary>Ends the promise early, because the leader has given up its lease.</summary>
    public void Release() => Interlocked.Exchange(ref _until, 0);

    public void Renew() => Extend(duration);

    /// <summary>Keeps the promise for at least a given time. Only one thread changes the promise at a time.</summary>
    public void Extend(TimeSpan time) => Interlocked.Exchange(ref _until, Math.Max(_until, clock.GetTimestamp() + (long)(time.TotalSeconds * clock.TimestampFrequency)));
}
