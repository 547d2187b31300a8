namespace Granary.Grains.Watches;

/// <summary>The watchers whose pending catch-up pins history. Not thread-safe.</summary>
/// <remarks>
/// A watcher whose next revision has been compacted is canceled. The exception is a watcher that lags through no fault of its client: the
/// commit stream had a gap, a commit was too large to carry its events, another watcher's fragments blocked the send buffer, or other
/// streams held the budget.
/// <see cref="Storage.Replicas.HistoryPin"/> keeps the history of such watchers for as long as they make progress.
/// </remarks>
internal sealed class PinningWatchers
{
    // Exactly the watchers whose PinsHistory is set.
    private readonly HashSet<Watcher> _watchers = [];

    public int Count => _watchers.Count;

    /// <summary>Increases whenever a watcher that pins history makes progress, or a watcher starts to pin it.</summary>
    public long Steps { get; private set; }

    /// <summary>The oldest pinned revision, or null if there is none.</summary>
    public long? OldestRevision() => _watchers.Count == 0 ? null : _watchers.Min(static watcher => watcher.Next);

    public void Add(Watcher watcher)
    {
        watcher.PinsHistory = true;
        _watchers.Add(watcher);
        Steps++;
    }

    public void Remove(Watcher watcher)
    {
        watcher.PinsHistory = false;
        _watchers.Remove(watcher);
    }

    public void RecordProgress() => Steps++;
}
