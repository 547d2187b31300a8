using System.Diagnostics;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The attempts to give one message to one subscriber. It runs in the pulling agent's turns.</summary>
internal sealed class Delivery(BacklogCursor cursor, QueuedMessage message)
{
    private long? _absentSince;
    private long? _lastCountedFailure;

    public BacklogCursor Cursor => cursor;

    public long Position { get; } = cursor.Position;

    /// <summary>The message, with the number of items that this subscriber has handled.</summary>
    public QueuedMessage Message { get; private set; } = message;

    /// <summary>Whether the subscriber has taken the message or needs not take it, or its dead letter is stored.</summary>
    public bool IsDone { get; set; }

    /// <summary>Whether it is done because the subscriber has taken the message.</summary>
    public bool IsHandled { get; set; }

    /// <summary>Why the agent could not read the message's request context.</summary>
    public Exception? ContextFailure { get; set; }

    /// <summary>The handshake token with which the subscriber has last responded.</summary>
    public object? Handshake { get; set; }

    public int Handshakes { get; set; }

    /// <summary>Whether the agent has notified the subscriber of a failure.</summary>
    public bool IsFailureReported { get; set; }

    /// <summary>The time that counts toward <see cref="GranaryQueueOptions.RetryTime"/>.</summary>
    public TimeSpan FailingTime { get; private set; }

    public void SkipItems(int handledItems)
    {
        if (handledItems > Message.Stored.HandledItems)
        {
            Message = Message with { Stored = Message.Stored with { HandledItems = handledItems } };

            // A handler's letter has one item, so each has a retry time of its own.
            if (cursor.IsOfHandler)
            {
                FailingTime = TimeSpan.Zero;
                _lastCountedFailure = null;
            }
        }
    }

    /// <summary>Records that the subscriber's client is not available. Returns for how long no other failure has occurred.</summary>
    public TimeSpan RecordAbsence()
    {
        _lastCountedFailure = null;
        _absentSince ??= Stopwatch.GetTimestamp();
        return Stopwatch.GetElapsedTime(_absentSince.Value);
    }

    /// <summary>Only the time between two consecutive failures that count is added, so an outage between them adds nothing.</summary>
    public void RecordFailure(bool counts)
    {
        var now = Stopwatch.GetTimestamp();
        _absentSince = null;
        if (counts && _lastCountedFailure is { } last)
        {
            FailingTime += Stopwatch.GetElapsedTime(last, now);
        }

        _lastCountedFailure = counts ? now : null;
    }
}
