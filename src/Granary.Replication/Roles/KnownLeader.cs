namespace Granary.Replication.Roles;

/// <summary>
/// The leader as known to this process, for callers that query it or wait for a change. Only one thread changes it; any thread may record or reset
/// the leader's last heartbeat.
/// </summary>
public sealed class KnownLeader : IDisposable
{
    private readonly Signal _changed = new();
    private volatile Leader _leader = new(0, 0, 0, "", IsLocal: false, CancellationToken.None);
    private CancellationTokenSource? _over;

    /// <summary>The current or most recent leader.</summary>
    public Leader Leader => _leader;

    /// <summary>The time of the leader's last heartbeat.</summary>
    public LastSeen LastHeartbeat { get; } = new();

    /// <summary>When any leader, including this process, was last known to be alive. It is never reset.</summary>
    public LastSeen LastAlive { get; } = new();

    /// <summary>Completes at the next change. A caller that reads this before it reads the leader misses no change.</summary>
    public Task NextChange => _changed.Next;

    /// <summary>Waits until the given leader is replaced, or anything else about it changes.</summary>
    public async Task Changed(Leader seen, CancellationToken cancellationToken)
    {
        var changed = NextChange;
        if (ReferenceEquals(_leader, seen))
        {
            await changed.WaitAsync(cancellationToken);
        }
    }

    public void RecordHeartbeat()
    {
        LastAlive.Mark();
        LastHeartbeat.Mark();
    }

    /// <summary>Ends the term, and cancels the calls that wait for its leader.</summary>
    public void End()
    {
        LastHeartbeat.Forget();
        _leader = _leader with { IsLocal = false };
        _ = _over?.CancelAsync();
        NotifyChanged();
    }

    /// <summary>
    /// Starts a term after the previous one has ended. Waiters are notified by <see cref="NotifyChanged"/> once everything else is ready.
    /// </summary>
    /// <param name="term">The number of the term.</param>
    /// <param name="leaderId">An ID unique to this leader.</param>
    /// <param name="memberId">The leader's member ID.</param>
    /// <param name="silo">The address of the leader's silo.</param>
    /// <param name="isLocal">Whether this process is the leader.</param>
    public void Begin(long term, ulong leaderId, ulong memberId, string silo, bool isLocal)
    {
        _over = new CancellationTokenSource();
        _leader = new Leader(term, leaderId, memberId, silo, isLocal, _over.Token);
    }

    /// <summary>Wakes the waiters, so that they check again.</summary>
    public void NotifyChanged() => _changed.Notify();

    public void Dispose() => _over?.Dispose();
}
