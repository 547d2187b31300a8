using System.Diagnostics;

namespace Granary.Orleans.Queues.Readers;

/// <summary>The attempts to give one message to one subscriber.</summary>
internal sealed class Delivery(SubscriptionLoop loop, QueuedMessage message)
{
    private long? _absentSince;
    private long? _lastCountedFailure;

    public SubscriptionLoop Loop => loop;

    public long Position { get; } = loop.Position;

    /// <summary>The message, with the number of items that this subscriber has handled.</summary>
    public QueuedMessage Message { get; private set; } = message;

    public int Handshakes { get; set; }

    /// <summary>How many attempts have failed.</summary>
    public int Attempts { get; private set; }

    /// <summary>The last exception, for operators.</summary>
    public string? Error { get; set; }

    /// <summary>The timestamp of the first failure.</summary>
    public long FirstFailedAt { get; private set; }

    /// <summary>The timestamp of the first failure, or of the last one of which the subscriber was notified.</summary>
    public long NotifiedAt { get; set; }

    /// <summary>The time that counts toward <see cref="GranaryQueueOptions.RetryTime"/>.</summary>
    public TimeSpan FailingTime { get; private set; }

    public void SkipItems(int handledItems)
    {
        if (handledItems > Message.Stored.HandledItems)
        {
            Message = Message with { Stored = Message.Stored with { HandledItems = handledItems } };

            // A handler's letter has one item, so each has a retry time of its own.
            if (loop.IsOfHandler)
            {
                FailingTime = TimeSpan.Zero;
                _lastCountedFailure = null;
            }
        }
    }

    public void CountAttempt()
    {
        if (Attempts++ == 0)
        {
            FirstFailedAt = NotifiedAt = Stopwatch.GetTimestamp();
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
