using Granary.Client;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using KeyRange = Granary.Mvcc.Keys.KeyRange;

namespace Granary.Streams.Remote;

/// <summary>Runs one watch for all cursors of a key range, and further ones while some of them lag.</summary>
internal sealed class WatchFeeds(IGranaryClient client, ReservedKeys reserved, StreamRetries retries)
{
    // The feeds that have cursors, oldest first.
    private readonly Dictionary<KeyRange, List<WatchFeed>> _feeds = [];
    private long _revision;
    private long _compactedRevision;
    private ulong _cluster;

    /// <summary>Guards all feeds and their cursors.</summary>
    public Lock Gate { get; } = new();

    /// <summary>The latest revision that a watch has reached.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>The latest compaction that has overtaken a watch.</summary>
    public long CompactedRevision => Volatile.Read(ref _compactedRevision);

    /// <summary>Adds a cursor to a feed that has or will have its next revision. The caller holds the lock.</summary>
    public WatchFeed Join(FeedCursor cursor, KeyRange keys, long revision)
    {
        if (!_feeds.TryGetValue(keys, out var feeds))
        {
            _feeds[keys] = feeds = [];
        }

        // All cursors prefer the oldest feed, so that those of one that has caught up leave it.
        var feed = feeds.Find(one => one.First <= revision && revision <= one.Next)
            ?? feeds.Where(one => one.First <= revision).MaxBy(static one => one.Next);
        if (feed is null)
        {
            feed = new WatchFeed(keys, revision);
            feeds.Add(feed);
            _ = Background.Run(() => Run(feed, feed.Closing.Token));
        }

        feed.Cursors.Add(cursor);
        return feed;
    }

    /// <summary>Removes a cursor from a feed, which ends with its last one. The caller holds the lock.</summary>
    public void Leave(FeedCursor cursor, WatchFeed feed)
    {
        feed.Cursors.Remove(cursor);
        feed.OnConsumed();
        if (feed.Cursors.Count == 0)
        {
            feed.Closing.CancelAsync().Ignore();
            if (_feeds.TryGetValue(feed.Keys, out var feeds) && feeds.Remove(feed) && feeds.Count == 0)
            {
                _feeds.Remove(feed.Keys);
            }
        }
    }

    private async Task Run(WatchFeed feed, CancellationToken cancellationToken)
    {
        var range = Client.KeyRange.Of(feed.Keys.Start, feed.Keys.End);
        for (var failures = 0; !cancellationToken.IsCancellationRequested;)
        {
            try
            {
                await foreach (var update in client.WatchAsync(range, OptionsOf(feed), cancellationToken))
                {
                    failures = 0;
                    await Append(feed, update, cancellationToken);
                }
            }
            catch (StoreResetException reset)
            {
                FailAll(reset);
                return;
            }
            catch (CompactedException compacted) when (compacted.CompactRevision > feed.Next)
            {
                AppendGap(feed, compacted.CompactRevision);
            }
            catch (Exception exception)
            {
                failures++;
                await retries.Wait(exception, failures, CommitStream.OfKey(range.Key.Span), "this silo", cancellationToken);
            }
        }
    }

    // Each watch checks that the store is still the one that the earlier watches have read.
    private WatchOptions OptionsOf(WatchFeed feed)
    {
        lock (Gate)
        {
            return WatchOptions.After(_revision, _cluster) with { StartRevision = feed.Next, ReturnPrevious = true, ReportProgress = true };
        }
    }

    private List<FeedEntry> EntriesOf(KeyRange keys, WatchUpdate update)
    {
        var events = update.Events.Select(static change => change.ToMessage());
        if (reserved.AreHiddenFrom(keys))
        {
            events = events.Where(change => !reserved.Contains(change.Kv.Key) && !ReservedKeys.Default.Contains(change.Kv.Key));
        }

        var commits = events.GroupBy(static change => change.Kv.ModRevision);
        return [.. commits.Select(static commit => new FeedEntry(StreamItem.Of(commit.Key, [.. commit], traceParent: null)))];
    }

    // Returns when the feed has capacity for more.
    private async Task Append(WatchFeed feed, WatchUpdate update, CancellationToken cancellationToken)
    {
        var entries = EntriesOf(feed.Keys, update);
        var next = update.Revision + 1;
        lock (Gate)
        {
            // After a reset, it would bring back the revision of the old store.
            cancellationToken.ThrowIfCancellationRequested();
            _cluster = update.ClusterId;

            // The first update only repeats the start, which may be in the future.
            if (next > feed.Next)
            {
                _revision = Math.Max(_revision, next - 1);
                feed.Append(entries, next);
            }
        }

        while (Trim() is { } consumed)
        {
            await consumed.WaitAsync(cancellationToken);
        }

        Task? Trim()
        {
            lock (Gate)
            {
                return feed.Trim();
            }
        }
    }

    private void AppendGap(WatchFeed feed, long compactedRevision)
    {
        lock (Gate)
        {
            _compactedRevision = Math.Max(_compactedRevision, compactedRevision);
            var gap = new StreamItem(feed.Next, new ItemPosition(compactedRevision), Commit: null);
            feed.Append([new FeedEntry(gap)], compactedRevision);
        }
    }

    // A watch that reconnects later may not notice the reset, because the store has reached its revision again by then.
    private void FailAll(StoreResetException reset)
    {
        lock (Gate)
        {
            foreach (var feed in _feeds.Values.SelectMany(static feeds => feeds))
            {
                feed.Fail(reset);
                feed.Closing.CancelAsync().Ignore();
            }

            _feeds.Clear();
            _revision = 0;
            _cluster = 0;
        }
    }
}
