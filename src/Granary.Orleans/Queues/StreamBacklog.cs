using System.Diagnostics;
using Granary.Client;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>The undelivered messages of one stream, and a cursor for each subscriber. It runs in the pulling agent's turns.</summary>
/// <remarks>
/// The agent reports no delivery, so this class infers it: a cursor moves on without a recorded failure. Disposing of a cursor proves
/// nothing, because the agent also does that when it stops.
/// </remarks>
internal sealed class StreamBacklog(StreamId stream, QueueCache cache)
{
    // The agent ends a handshake after a minute, but does not announce each kind of failure.
    private static readonly TimeSpan MaxHandshakeTime = TimeSpan.FromMinutes(10);

    private readonly List<Cursor> _cursors = [];

    // By subscription, when the agent began to ask a subscriber for its position. It opens the cursor only afterwards.
    private readonly Dictionary<Guid, long> _handshakes = [];

    // By position, from the first up to the end.
    private readonly Dictionary<long, (QueueMessage Message, KeyValue Entry, bool EndsEntry)> _messages = [];
    private long _first;
    private long _end;

    public StreamId Stream => stream;

    public QueueMessage? First => _first < _end ? _messages[_first].Message : null;

    public bool IsUnused => _messages.Count + _cursors.Count + _handshakes.Count == 0;

    /// <summary>The agent reports this just before it moves a cursor whose delivery has failed.</summary>
    public Guid FailedSubscription { get; set; }

    private QueueCache Cache => cache;

    public void Add(KeyValue entry, List<QueueMessage> messages) =>
        messages.ForEach(message => _messages.Add(_end++, (message, entry, message == messages[^1])));

    /// <summary>Opens a cursor at the message that has this very token, or after the last one for null.</summary>
    /// <remarks>Tokens are not compared by value, because they can repeat after the store was restored.</remarks>
    public IQueueCacheCursor OpenCursor(StreamSequenceToken? token)
    {
        var position = token is null ? _end : _first;
        while (position < _end && !ReferenceEquals(_messages[position].Message.SequenceToken, token))
        {
            position++;
        }

        var isUnknown = token is not null && position == _end;
        _cursors.Add(new Cursor(this) { Position = isUnknown ? _first : position });
        return _cursors[^1];
    }

    public void OnSubscriptionAdded(Guid subscription) => _handshakes[subscription] = Stopwatch.GetTimestamp();

    public void OnSubscriptionRemoved(Guid subscription) => _handshakes.Remove(subscription);

    public void OnSubscriptionAttached(Guid subscription)
    {
        // After a repeated handshake, the agent ignores the outcome of the delivery in flight.
        if (!_handshakes.Remove(subscription))
        {
            _cursors.ForEach(static cursor => cursor.RepeatCurrent());
        }
    }

    /// <summary>Removes the messages that every subscriber has taken. Returns false if a handshake prevents that.</summary>
    public bool TrySettle()
    {
        if (_handshakes.Count > 0 && Stopwatch.GetElapsedTime(_handshakes.Values.Max()) < MaxHandshakeTime)
        {
            return false;
        }

        _handshakes.Clear();
        while (_first < _end && _cursors.TrueForAll(cursor => cursor.Position > _first))
        {
            _messages.Remove(_first++, out var taken);
            if (taken.EndsEntry)
            {
                cache.Complete(stream, taken.Entry);
            }
        }

        return true;
    }

    private sealed class Cursor(StreamBacklog backlog) : IQueueCacheCursor
    {
        private bool _isDelivering;
        private bool _hasFailed;
        private long _startedAt;

        /// <summary>The first message that the subscriber has not taken.</summary>
        public long Position { get; set; }

        public IBatchContainer? GetCurrent(out Exception? exception)
        {
            exception = null;
            return _isDelivering ? backlog._messages[Position].Message : null;
        }

        public bool MoveNext()
        {
            var hasFailed = _hasFailed && _isDelivering;
            _hasFailed = false;
            if (hasFailed && Stopwatch.GetElapsedTime(_startedAt) < backlog.Cache.RetryTime)
            {
                return true;
            }

            if (hasFailed)
            {
                var (message, entry, _) = backlog._messages[Position];
                backlog.Cache.Outcomes.AddDeadLetter(entry, message, backlog.FailedSubscription);
            }

            if (_isDelivering)
            {
                Position++;
                backlog.TrySettle();
            }

            _startedAt = Stopwatch.GetTimestamp();
            _isDelivering = Position < backlog._end;
            return _isDelivering;
        }

        public void RecordDeliveryFailure() => _hasFailed = true;

        public void RepeatCurrent() => _isDelivering = false;

        public void Refresh(StreamSequenceToken token)
        {
            // The position after the last message is that of the next one.
        }

        public void Dispose()
        {
            if (!backlog._cursors.Remove(this))
            {
                return;
            }

            // This includes the cursor that the agent holds during a lookup, whose result it discards if a subscriber leaves meanwhile.
            backlog.Cache.Review(backlog);
            if (backlog._cursors.Count == 0)
            {
                backlog.Cache.Abandon(backlog);
            }
        }
    }
}
