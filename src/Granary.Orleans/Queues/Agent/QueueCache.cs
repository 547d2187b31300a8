using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The undelivered messages of one queue, by stream, so that a slow subscriber delays no other stream.</summary>
/// <remarks>
/// It runs in the pulling agent's turns. Orleans' own caches drop what a subscriber has failed to take. The agent learns of messages only
/// when a read returns one of their stream, which <i>wakes</i> the stream: the agent looks its subscribers up, and runs their cursors.
/// </remarks>
internal sealed partial class QueueCache(QueueServices services, QueueCleanup cleanup, AgentStreams known, AbsentSubscribers absent)
    : IQueueCache
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // The streams that have messages or subscribers.
    private readonly Dictionary<StreamId, StreamBacklog> _streams = [];
    private readonly HashSet<StreamBacklog> _toReview = [];

    // The agent may not know the subscribers of these streams.
    private readonly WakeOrder _toWake = new(known);
    private readonly MessageThrottle _errors = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private long _checkedAt;
    private long _backlogBytes;
    private long _oldestTicks;

    public QueueCleanup Cleanup => cleanup;

    public AbsentSubscribers Absent => absent;

    /// <summary>The cache has had all entries up to this revision.</summary>
    public long Revision { get; private set; }

    public bool HasStreamsToWake => !_toWake.IsEmpty;

    /// <summary>Any thread may read it.</summary>
    public long BacklogBytes => Volatile.Read(ref _backlogBytes);

    /// <summary>The time of the oldest message as of the last check. Any thread may read it.</summary>
    public DateTimeOffset? OldestItemTime
    {
        get
        {
            var ticks = Volatile.Read(ref _oldestTicks);
            return ticks == 0 ? null : new DateTimeOffset(ticks, TimeSpan.Zero);
        }
    }

    public void Add(FeedUpdate update)
    {
        if (_backlogBytes == 0 && update.Messages is [var first, ..])
        {
            _oldestTicks = TicksOf(first);
        }

        foreach (var message in update.Messages)
        {
            var backlog = BacklogOf(message.Stream);
            _backlogBytes += message.BacklogBytes + (backlog.First is null ? Charge.BytesPerStream : 0);
            backlog.Add(message);
            _toWake.Add(backlog, newMessages: 1);
        }

        foreach (var (checkpoint, acknowledgement) in update.Checkpoints)
        {
            BacklogOf(checkpoint.Stream).Restore(checkpoint, acknowledgement);
        }

        Revision = update.Revision;
    }

    public bool HasCursorsOf(StreamId stream) => _streams.TryGetValue(stream, out var backlog) && backlog.HasCursors;

    public QueueMessage ForAgent(QueuedMessage message, Delivery? delivery) =>
        new(message.Stream, message.Token, message.Stored, services.Serializer, delivery);

    public void Review(StreamBacklog backlog) => _toReview.Add(backlog);

    public void Wake(StreamBacklog backlog) => _toWake.Add(backlog, newMessages: 0);

    /// <summary>Returns a stream's first message once for each new one, because a metric of the agent counts what it reads.</summary>
    public List<IBatchContainer> TakeStreamsToWake(int maxStreams)
    {
        List<IBatchContainer> firsts = [];
        foreach (var (backlog, newMessages) in _toWake.Take(maxStreams))
        {
            Review(backlog);
            if (backlog.First is not { } first)
            {
                continue;
            }

            if (!known.Contains(backlog.Stream) && absent.ObstacleOf(backlog.Stream) is { } obstacle)
            {
                backlog.SetAllAside(obstacle);
                continue;
            }

            backlog.Found = known.Use(backlog.Stream);
            firsts.AddRange(Enumerable.Repeat(ForAgent(first, delivery: null), Math.Max(1, newMessages)));
        }

        return firsts;
    }

    public void Complete(QueuedMessage message, bool isLastOfStream)
    {
        if (message.EndsEntry)
        {
            _backlogBytes -= message.BacklogBytes + (isLastOfStream ? Charge.BytesPerStream : 0);
            _oldestTicks = _backlogBytes == 0 ? 0 : _oldestTicks;
            cleanup.Delete(message.Stream, message.EntryKey);
        }
    }

    public void CheckIfDue()
    {
        if (_backlogBytes == 0 || Stopwatch.GetElapsedTime(_checkedAt) < CheckInterval)
        {
            return;
        }

        _checkedAt = Stopwatch.GetTimestamp();
        var oldest = DateTimeOffset.UtcNow.UtcTicks;
        string? awaited = null;
        foreach (var backlog in _streams.Values)
        {
            if (backlog.First is { } first)
            {
                oldest = Math.Min(oldest, TicksOf(first));
                backlog.Check();
                awaited = CheckSubscribers(backlog) ?? awaited;
            }
        }

        _oldestTicks = oldest;
        if (awaited is not null)
        {
            absent.ReportWaiting(awaited);
        }
    }

    /// <summary>Stores the last checkpoints, and releases the messages.</summary>
    public void Close()
    {
        foreach (var backlog in _streams.Values)
        {
            backlog.SaveCheckpoint();
        }

        _streams.Clear();
        _toReview.Clear();
        _toWake.Clear();
    }

    public void ReportUnobserved(StreamId stream)
    {
        if (_errors.TryPass())
        {
            LogUnobserved(services.Logger, stream, services.Name);
        }
    }

    // The agent calls this only while it runs, and while no stream is looking up its subscribers. So a stream that it has been told about
    // has a cursor for each subscriber.
    public bool TryPurgeFromCache([MaybeNullWhen(false)] out IList<IBatchContainer> purgedItems)
    {
        known.Trim(IsIdle);
        foreach (var backlog in _toReview)
        {
            if (_toWake.Contains(backlog))
            {
                continue;
            }

            backlog.Settle();
            if (backlog.IsUnused && _streams.GetValueOrDefault(backlog.Stream) == backlog)
            {
                _streams.Remove(backlog.Stream);
            }
        }

        _toReview.Clear();
        purgedItems = null;
        return false;
    }

    // The agent passes a token only for the subscribers that it has looked up, and it is the one that woke the stream.
    public IQueueCacheCursor GetCacheCursor(StreamId streamId, StreamSequenceToken? token) =>
        BacklogOf(streamId).OpenCursor(atFirst: token is not null);

    public QueueCacheCursorResult<IQueueCacheCursor> TryGetCacheCursorAtPosition(
        StreamId streamId, StreamSubscriptionStartPosition startPosition)
    {
        var cursor = BacklogOf(streamId).OpenCursor(atFirst: startPosition != StreamSubscriptionStartPosition.Latest);
        return QueueCacheCursorResult<IQueueCacheCursor>.FromCursor(cursor);
    }

    public void AddToCache(IList<IBatchContainer> messages)
    {
        // The receiver has added them, with their entries.
    }

    public bool IsUnderPressure() => false;

    // It bounds the streams that look up their subscribers concurrently.
    public int GetMaxAddCount() => 1000;

    [LoggerMessage(
        9,
        LogLevel.Critical,
        "Cannot see whether an item of {Stream} in '{Provider}' was delivered, so it stays in its queue. Either a call filter has been " +
        "inserted before Granary's and does not continue the call, or this version of Orleans is not supported.")]
    private static partial void LogUnobserved(ILogger logger, StreamId stream, string provider);

    private static long TicksOf(QueuedMessage message) => (QueueKeys.TimeOf(message.EntryKey) ?? DateTimeOffset.UtcNow).UtcTicks;

    private bool IsIdle(StreamId stream) => !_streams.TryGetValue(stream, out var backlog) || backlog.IsIdle;

    // Returns the name of an absent class for which the stream's messages wait.
    private string? CheckSubscribers(StreamBacklog backlog)
    {
        if (backlog.Found is not { } found || _toWake.Contains(backlog))
        {
            return null;
        }

        if (absent.IsOutdated(found))
        {
            known.Drop(backlog.Stream);
            Wake(backlog);
            return null;
        }

        var missing = absent.MissingFrom(found);
        if (missing is null && backlog.IsIdle)
        {
            Review(backlog);
        }

        return missing;
    }

    private StreamBacklog BacklogOf(StreamId stream)
    {
        if (!_streams.TryGetValue(stream, out var backlog))
        {
            backlog = new StreamBacklog(stream, this);
            _streams.Add(stream, backlog);
            Review(backlog);
        }

        return backlog;
    }
}
