using Granary.Mvcc.Keys;

namespace Granary.Streams.Remote;

/// <summary>The recent commits of one watch, which its cursors share. The lock of <see cref="WatchFeeds"/> guards it.</summary>
/// <remarks>
/// Invariant: the entries are all changes of the keys from <see cref="First"/> up to <see cref="Next"/>.
/// A full feed stops reading its watch. It drops entries that a cursor still needs only if another one waits for more, so a slow
/// subscriber delays no other. It then continues on another feed.
/// </remarks>
internal sealed class WatchFeed(KeyRange keys, long from)
{
    // The entries exceed this by at most one response.
    private const int MaxBytes = 4 << 20;

    private readonly List<FeedEntry> _entries = [];
    private long _bytes;
    private TaskCompletionSource? _advanced;
    private TaskCompletionSource? _consumed;

    public KeyRange Keys => keys;

    public long First { get; private set; } = from;

    public long Next { get; private set; } = from;

    public HashSet<FeedCursor> Cursors { get; } = [];

    /// <summary>Ends the watch.</summary>
    public CancellationTokenSource Closing { get; } = new();

    /// <summary>What has ended the feed and its cursors, or null.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Completes when <see cref="Next"/> or <see cref="Failure"/> changes.</summary>
    public Task Advanced => (_advanced ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public IEnumerable<FeedEntry> EntriesFrom(long revision) =>
        _entries.Skip(SortedSearch.CountLeading(_entries, entry => entry.Next <= revision));

    public void Append(List<FeedEntry> entries, long next)
    {
        _entries.AddRange(entries);
        _bytes += entries.Sum(static entry => (long)entry.SizeBytes);
        Next = next;
        Signal(ref _advanced);
    }

    public void Fail(Exception failure)
    {
        Failure = failure;
        Signal(ref _advanced);
    }

    /// <summary>Called when a cursor has advanced or left, which may free capacity.</summary>
    public void OnConsumed() => Signal(ref _consumed);

    /// <summary>Drops entries. Returns null if the feed has capacity, or else a task that completes when it may have.</summary>
    public Task? Trim()
    {
        var slowest = Next;
        var slowestRouter = Next;
        var isAwaited = false;
        foreach (var cursor in Cursors)
        {
            slowest = Math.Min(slowest, cursor.Pending);
            slowestRouter = cursor.IsRouting ? Math.Min(slowestRouter, cursor.Pending) : slowestRouter;
            isAwaited |= cursor.Pending >= Next;
        }

        var count = 0;
        while (count < _entries.Count && _entries[count].Next <= (isAwaited && _bytes >= MaxBytes ? slowestRouter : slowest))
        {
            _bytes -= _entries[count].SizeBytes;
            First = _entries[count].Next;
            count++;
        }

        _entries.RemoveRange(0, count);
        return _bytes < MaxBytes ? null : (_consumed ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
    }

    private static void Signal(ref TaskCompletionSource? waiter)
    {
        waiter?.SetResult();
        waiter = null;
    }
}
