using Granary.Mvcc.Keys;
using Granary.Streams.Reading;

namespace Granary.Streams.Remote;

/// <summary>A reader's position in a <see cref="WatchFeed"/>. It takes one batch at a time from the feed.</summary>
internal sealed class FeedCursor : IStreamCursor
{
    // A batch occupies a grain that is not reentrant until all its items are handled.
    private const int MaxBatchItems = 64;
    private const int MaxBatchBytes = 256 << 10;

    private readonly WatchFeeds _feeds;
    private readonly KeyRange _keys;
    private readonly Queue<StreamItem> _items = new();
    private ItemPosition _acknowledged;
    private bool _isDisposed;

    // The first revision that has not been taken from a feed.
    private long _next;
    private WatchFeed _feed;

    /// <inheritdoc cref="IChangeSource.Open"/>
    public FeedCursor(WatchFeeds feeds, KeyRange keys, long from, long? scanFrom, StreamItem? first, KeyRange? within)
    {
        _feeds = feeds;
        _keys = keys;
        _acknowledged = new ItemPosition(from);
        _next = scanFrom ?? from;
        IsRouting = keys == within;
        if (first is not null)
        {
            _items.Enqueue(first);
        }

        lock (feeds.Gate)
        {
            _feed = feeds.Join(this, within ?? keys, _next);
        }
    }

    /// <summary>Whether the reader opens the cursors of grains at the commits that it reads, so that the feed must keep those.</summary>
    public bool IsRouting { get; }

    /// <summary>The first revision that may have an unacknowledged event. The caller holds the lock.</summary>
    public long Pending => _items.TryPeek(out var first) ? first.Revision : _next;

    public CursorProgress Progress
    {
        get
        {
            lock (_feeds.Gate)
            {
                return new CursorProgress(_acknowledged.Revision, Pending);
            }
        }
    }

    /// <exception cref="Client.StoreResetException">The store was restored or replaced.</exception>
    public async ValueTask<StreamBatch> Read(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task advanced;
            lock (_feeds.Gate)
            {
                cancellationToken.ThrowIfCancellationRequested();
                ObjectDisposedException.ThrowIf(_isDisposed, this);
                if (_feed.Failure is { } failure)
                {
                    throw failure;
                }

                if (_items.Count == 0)
                {
                    Fill();
                }

                if (_items.Count > 0)
                {
                    return Peek();
                }

                advanced = _feed.Advanced;
            }

            await advanced.WaitAsync(cancellationToken);
        }
    }

    public void Acknowledge(StreamBatch batch)
    {
        lock (_feeds.Gate)
        {
            for (var i = 0; i < batch.Items.Length; i++)
            {
                _items.Dequeue();
            }

            _acknowledged = batch.Next;
            _feed.OnConsumed();
        }
    }

    public void Dispose()
    {
        lock (_feeds.Gate)
        {
            _isDisposed = true;
            _feeds.Leave(this, _feed);
        }
    }

    private void Fill()
    {
        var previous = _feed;
        _feed = _feeds.Join(this, previous.Keys, _next);
        if (_feed != previous)
        {
            _feeds.Leave(this, previous);
        }

        _feed.OnConsumed();
        var bytes = 0L;
        foreach (var entry in _feed.EntriesFrom(_next))
        {
            if (_items.Count >= MaxBatchItems || bytes >= MaxBatchBytes)
            {
                return;
            }

            foreach (var item in entry.ItemsOf(_keys == _feed.Keys ? null : _keys, _next))
            {
                _items.Enqueue(item);
                bytes += item.SizeBytes;
            }

            _next = entry.Next;
        }

        _next = Math.Max(_next, _feed.Next);
    }

    // Only the parts of a large commit can exceed a batch.
    private StreamBatch Peek()
    {
        List<StreamItem> batch = [];
        var bytes = 0L;
        foreach (var item in _items.TakeWhile(_ => bytes < MaxBatchBytes))
        {
            batch.Add(item);
            bytes += item.SizeBytes;
        }

        return new StreamBatch(_acknowledged, [.. batch]);
    }
}
