using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Feed;
using Granary.Storage.Replicas.Versions;
using Microsoft.Extensions.Logging;

namespace Granary.Streams.Reading;

/// <summary>The fan-out to a silo's streams of keys and prefixes. It runs on the thread pool, and only while it has cursors.</summary>
internal sealed partial class CommitFanOut : FanOut, ICommitFilter, IDisposable
{
    private static readonly PassLimits Limits = new(Cursors: int.MaxValue, Changes: 4096);

    private readonly CommitFeed _feed;
    private readonly ILogger _logger;
    private readonly CatchUpLoop _catchUp;

    private FeedReader? _reader;
    private bool _isDisposed;
    private int _cursors;
    private long _lastUserRevision;

    public CommitFanOut(Replica replica, ILogger<CommitFanOut> logger)
        : base(position: 0, Limits)
    {
        _feed = replica.Feed;
        _logger = logger;
        _catchUp = new CatchUpLoop(this, replica, exception => LogUnreadable(logger, exception));
    }

    /// <summary>The number of open cursors.</summary>
    public int CursorCount => Volatile.Read(ref _cursors);

    /// <summary>The last dispatched or skipped revision that may have changed a key that is not reserved.</summary>
    public long LastUserRevision => Volatile.Read(ref _lastUserRevision);

    /// <inheritdoc cref="IChangeSource.Open"/>
    public StreamCursor Open(KeyRange keys, long from, long? scanFrom = null, StreamItem? first = null)
    {
        var buffer = new CursorBuffer(keys, from) { Position = new EventPosition(scanFrom ?? from) };
        if (first is not null)
        {
            buffer.Add(first);
        }

        lock (Gate)
        {
            _cursors++;
            if (_reader is null && !_isDisposed)
            {
                StartReading();
            }

            Schedule(buffer);
            _catchUp.StartIfNeeded(TaskScheduler.Default);
        }

        return new StreamCursor(this, buffer);
    }

    public void Acknowledge(CursorBuffer cursor, StreamBatch batch)
    {
        lock (Gate)
        {
            cursor.Remove(batch);
            if (cursor.State == CursorState.Paused && !cursor.IsFull)
            {
                Schedule(cursor);
                _catchUp.StartIfNeeded(TaskScheduler.Default);
            }
        }
    }

    public void Close(CursorBuffer cursor)
    {
        lock (Gate)
        {
            if (cursor.State == CursorState.Closed)
            {
                return;
            }

            Move(cursor, CursorState.Closed);
            _cursors--;
            if (_cursors == 0)
            {
                _reader?.Dispose();
                _reader = null;
            }
        }
    }

    public void Dispose()
    {
        lock (Gate)
        {
            _isDisposed = true;
            _reader?.Dispose();
        }

        // The replica is closed next.
        _catchUp.Stop().Wait();
    }

    bool ICommitFilter.TrySkip(IReadOnlyList<AppliedCommit> commits)
    {
        if (!TryAdvancePast(commits))
        {
            return false;
        }

        for (var i = commits.Count - 1; i >= 0; i--)
        {
            var isReserved = commits[i].Effects is [var first, ..] && ReservedKeys.Default.Contains(first.KeyValue.Key);
            if (!isReserved)
            {
                _lastUserRevision = commits[i].Revision;
                break;
            }
        }

        return true;
    }

    protected override bool HasCapacity(Cursor cursor) => !((CursorBuffer)cursor).IsFull;

    protected override void DeliverLive(Cursor cursor, MatchedCommit match)
    {
        // The subscriptions of one key range all have the same selection.
        match.Item ??= StreamItem.Of(match.Revision, match.Select(cursor.Selection), match.TraceParent);
        if (match.Item.Commit!.Events.Count == 0)
        {
            return;
        }

        if (!HasCapacity(cursor))
        {
            Move(cursor, CursorState.Paused);
        }
        else if (match.Item.SizeBytes > Limits.Bytes)
        {
            // Passes divide the commit into parts.
            Move(cursor, CursorState.Lagging);
        }
        else
        {
            ((CursorBuffer)cursor).Add(match.Item);
        }
    }

    protected override void DeliverHistory(Cursor cursor, PassPart part)
    {
        part.Items ??= ItemsOf(part);
        ((CursorBuffer)cursor).AddPass(part.Items, part.End);
    }

    protected override void ReportCompacted(Cursor cursor, long compactedRevision)
    {
        var gap = new StreamItem(cursor.Next, new ItemPosition(compactedRevision), Commit: null);
        ((CursorBuffer)cursor).AddPass([gap], new EventPosition(compactedRevision));
    }

    private void StartReading()
    {
        Position = _feed.LastRevision;
        _lastUserRevision = Position;
        _reader = new FeedReader(_feed, Position + 1, this);
        _reader.Start(OnCommits, exception => LogUndelivered(_logger, exception), TaskScheduler.Default);
    }

    private Task OnCommits(Commit[] commits)
    {
        lock (Gate)
        {
            foreach (var commit in commits)
            {
                Dispatch(commit);
                var isReserved = commit.Events is [var first, ..] && ReservedKeys.Default.Contains(first.Kv.Key);
                if (!isReserved)
                {
                    _lastUserRevision = Position;
                }
            }

            _catchUp.StartIfNeeded(TaskScheduler.Default);
        }

        return Task.CompletedTask;
    }

    private List<StreamItem> ItemsOf(PassPart part)
    {
        var items = new List<StreamItem>(part.Revisions);
        foreach (var events in part.ByRevision())
        {
            var revision = events[0].Kv.ModRevision;
            items.Add(StreamItem.Of(revision, events, FeedCommits.FindTraceParent(_feed, revision)));
        }

        return items;
    }

    [LoggerMessage(1, LogLevel.Error, "Cannot read history for lagging stream subscriptions; retrying.")]
    private static partial void LogUnreadable(ILogger logger, Exception exception);

    [LoggerMessage(2, LogLevel.Error, "Cannot dispatch commits to stream subscriptions; retrying.")]
    private static partial void LogUndelivered(ILogger logger, Exception exception);
}
