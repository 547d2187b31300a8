namespace Granary.Storage.Replicas;

/// <summary>
/// Delays the physical removal of compacted history for watchers that lag through no fault of their client, for example because a commit
/// was too large to deliver. The history stays pinned for as long as they make progress and the disk has space for it.
/// </summary>
public sealed class HistoryPin(TimeProvider time)
{
    // After this long without progress, because clients are not reading, the history is removed anyway.
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private long? _pinned;
    private long? _position;
    private long _steps;

    // Since when a compaction has waited without progress for live delivery, and for catch-ups; 0 while it is not waiting.
    private long _undeliveredSince;
    private long _pinnedSince;
    private long _removed = -1;

    // Whether the disk was short of space when a compaction last found pinned history.
    private bool _isSpaceShort;

    /// <summary>Returns whether the disk has space for more pinned history. If not, a watcher's progress does not extend its pin.</summary>
    public Func<bool> HasSpace { get; set; } = static () => true;

    /// <summary>Records the hub's progress.</summary>
    /// <param name="position">The last revision delivered, or null if there is no hub.</param>
    /// <param name="pinned">The oldest revision that a pending catch-up pins, or null if there is none.</param>
    /// <param name="steps">Increases whenever a watcher that pins history makes progress, or a watcher starts to pin it.</param>
    public void Update(long? position, long? pinned, long steps)
    {
        lock (_gate)
        {
            // Separate timers, because live delivery continues even while the watchers that pin history read nothing.
            _undeliveredSince = _position == position ? _undeliveredSince : 0;
            var hasProgressed = _pinned != pinned || _steps != steps;
            if (pinned is null || (hasProgressed && !_isSpaceShort))
            {
                _pinnedSince = 0;
            }

            (_position, _pinned, _steps) = (position, pinned, steps);
        }
    }

    /// <summary>Whether the events from a revision on, and the versions that they superseded, are all still in the store.</summary>
    public bool IsKept(long revision)
    {
        lock (_gate)
        {
            return revision > _removed;
        }
    }

    /// <summary>
    /// Returns whether the history up to a compaction's revision may be removed now, and if so marks it as removed. Undelivered revisions
    /// also block it, because a watcher may yet need to read them from history.
    /// </summary>
    public bool TryRemove(long revision)
    {
        // The disk is measured outside the lock, which the hub takes for every commit.
        var isSpaceShort = IsPinned(revision) && !HasSpace();
        lock (_gate)
        {
            _isSpaceShort = isSpaceShort;
            if ((_position < revision && IsWaitedFor(ref _undeliveredSince)) || (_pinned <= revision && IsWaitedFor(ref _pinnedSince)))
            {
                return false;
            }

            _removed = Math.Max(_removed, revision);
            return true;
        }
    }

    private bool IsPinned(long revision)
    {
        lock (_gate)
        {
            return _pinned <= revision;
        }
    }

    private bool IsWaitedFor(ref long since)
    {
        since = since == 0 ? time.GetTimestamp() : since;
        return time.GetElapsedTime(since) < WaitTimeout;
    }
}
