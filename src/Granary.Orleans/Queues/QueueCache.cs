using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>The undelivered messages of one queue, by stream, so that a slow subscriber delays no other stream.</summary>
/// <remarks>It runs in the pulling agent's turns. Orleans' own caches drop what a subscriber has failed to take.</remarks>
internal sealed class QueueCache(TimeSpan retryTime, IDeliveryOutcomes outcomes) : IQueueCache
{
    // The streams that have messages or subscribers.
    private readonly Dictionary<StreamId, StreamBacklog> _streams = [];
    private readonly HashSet<StreamBacklog> _toReview = [];
    private readonly HashSet<StreamBacklog> _abandoned = [];
    private long _backlogBytes;

    public TimeSpan RetryTime => retryTime;

    public IDeliveryOutcomes Outcomes => outcomes;

    /// <summary>Any thread may read it.</summary>
    public long BacklogBytes => Volatile.Read(ref _backlogBytes);

    public StreamBacklog BacklogOf(StreamId stream)
    {
        if (!_streams.TryGetValue(stream, out var backlog))
        {
            backlog = new StreamBacklog(stream, this);
            _streams.Add(stream, backlog);
        }

        Review(backlog);
        return backlog;
    }

    public void Add(KeyValue entry, List<QueueMessage> messages)
    {
        if (messages is [var first, ..])
        {
            _backlogBytes += QueueKeys.BacklogBytesOf(entry.Key);

            // The messages have copies of their parts of the value.
            BacklogOf(first.StreamId).Add(entry with { Value = default }, messages);
        }
    }

    public void Review(StreamBacklog backlog) => _toReview.Add(backlog);

    public void Abandon(StreamBacklog backlog) => _abandoned.Add(backlog);

    public void Complete(StreamId stream, KeyValue entry)
    {
        _backlogBytes -= QueueKeys.BacklogBytesOf(entry.Key);
        outcomes.Delete(stream, entry.Key);
    }

    /// <summary>Returns the first message of each stream that has lost its cursors, so that the agent opens them again.</summary>
    public List<IBatchContainer> TakeAbandoned()
    {
        List<IBatchContainer> firsts = [.. _abandoned.Select(static backlog => backlog.First).OfType<IBatchContainer>()];
        _toReview.UnionWith(_abandoned);
        _abandoned.Clear();
        return firsts;
    }

    public void Clear()
    {
        _streams.Clear();
        _toReview.Clear();
        _abandoned.Clear();
    }

    // The agent calls this only while it runs, and while no stream is looking up its subscribers. So a stream without cursors has none.
    public bool TryPurgeFromCache([MaybeNullWhen(false)] out IList<IBatchContainer> purgedItems)
    {
        foreach (var backlog in _toReview.Except(_abandoned).ToList())
        {
            if (backlog.TrySettle())
            {
                _toReview.Remove(backlog);
            }

            if (backlog.IsUnused)
            {
                _streams.Remove(backlog.Stream);
            }
        }

        purgedItems = null;
        return false;
    }

    public IQueueCacheCursor GetCacheCursor(StreamId streamId, StreamSequenceToken? token) => BacklogOf(streamId).OpenCursor(token);

    public QueueCacheCursorResult<IQueueCacheCursor> TryGetCacheCursorAtPosition(
        StreamId streamId, StreamSubscriptionStartPosition startPosition)
    {
        var backlog = BacklogOf(streamId);
        var start = startPosition == StreamSubscriptionStartPosition.Latest ? null : backlog.First?.SequenceToken;
        return QueueCacheCursorResult<IQueueCacheCursor>.FromCursor(backlog.OpenCursor(start));
    }

    public void AddToCache(IList<IBatchContainer> messages)
    {
        // The receiver has added them, with their entries.
    }

    public bool IsUnderPressure() => false;

    // It bounds the length of one turn.
    public int GetMaxAddCount() => 1000;
}
