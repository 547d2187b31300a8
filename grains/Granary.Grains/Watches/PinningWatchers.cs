namespace Granary.Grains.Watches;

/// <summary>The watchers whose pending catch-up pins history. Not thread-safe.</summary>
/// <remarks>
/// A watcher whose next revision has been compacted is canceled. The exception is a watcher that lags through no fault of its client: the
/// commit stream had a gap, a commit was too large to carry its events, another watcher's fragments or a deferred response blocked the
/// send buffer, or other streams held the budget.
/// <see cref="Storage.Replicas.HistoryPin"/> keeps the history of such watchers for as long as they make progress.
/// </remarks>
internal sealed class PinningWatchers
{
    /// <summary>The time to catch up. A client that is slower than the writers would otherwise block every compaction.</summary>
    public const int ChecksToCatchUp = 120;

    // Exactly the watchers whose PinsHistory is set, each with the revision at which it fell behind.
    private readonly Dictionary<Watcher, (long From, int Checks)> _watchers = [];

    public int Count => _watchers.Count;

    /// <summary>Increases whenever a watcher that pins history makes progress, or a watcher starts to pin it.</summary>
    public long Steps { get; private set; }

    /// <summary>The oldest pinned revision, or null if there is none.</summary>
    public long? OldestRevision() => _watchers.Count == 0 ? null : _watchers.Keys.Min(static watcher => watcher.Next);

    public void Add(Watcher watcher)
    {
        watcher.PinsHistory = true;
        _watchers[watcher] = (watcher.Next, 0);
        Steps++;
    }

    public void Remove(Watcher watcher)
    {
        watcher.PinsHistory = false;
        _watchers.Remove(watcher);
    }

    public void RecordProgress() => Steps++;

    /// <summary>Runs once a second. It notes the progress of deferred responses, and ends the pins that have lasted too long.</summary>
    public void Check()
    {
        foreach (var (watcher, (from, checks)) in _watchers.ToList())
        {
            var sendBuffer = watcher.Stream.SendBuffer;
            if (sendBuffer is { HasDeferred: true, Stall.HasProgressed: true })
            {
                RecordProgress();
            }

            // The fragments of the first revision may take any time.
            if (checks == ChecksToCatchUp)
            {
                Remove(watcher);
            }
            else if (watcher.Next > from || (sendBuffer.HasDeferred && !watcher.IsInFragments))
            {
                _watchers[watcher] = (from, checks + 1);
            }
        }
    }
}
