using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>One subscriber's position in a stream's backlog. It runs in the pulling agent's turns.</summary>
/// <remarks>
/// The agent moves a cursor after a failure as it does after a success, and disposes of it when it stops. So the cursor passes a message
/// only if its <see cref="Delivery"/> is done, or if the subscription's filter has read it and the agent has made no call.
/// </remarks>
internal sealed class BacklogCursor(StreamBacklog backlog, long start) : IQueueCacheCursor
{
    private QueueMessage? _current;
    private bool _wasAttempted;

    public StreamBacklog Backlog => backlog;

    /// <summary>The subscriber's handler has had every message from this one up to <see cref="Position"/>.</summary>
    public long HandledFrom { get; private set; } = start;

    /// <summary>The first message that the subscriber has not taken.</summary>
    public long Position { get; private set; } = start;

    /// <summary>The agent does not say for which subscription it opens a cursor, so this is null until its first call.</summary>
    public Guid? Subscription { get; private set; }

    public GrainId Subscriber { get; private set; }

    public bool IsOpen { get; private set; } = true;

    /// <summary>Whether the previous message became a dead letter because the subscriber has no handler.</summary>
    public bool LacksHandler { get; set; }

    /// <summary>Whether the subscriber is known to be an <see cref="IQueueHandler{TItem}"/>.</summary>
    public bool IsOfHandler { get; set; }

    /// <summary>How many items such a subscriber may take together. It falls after a failure.</summary>
    public int MaxItems { get; set; } = HandlerSender.MaxItems;

    /// <summary>The message in which its last batch has ended.</summary>
    public (long Position, int HandledItems) PartlyHandled { get; set; }

    public void RecordCall(Guid subscription, GrainId subscriber)
    {
        Subscription = subscription;
        Subscriber = subscriber;
        _wasAttempted = true;
    }

    public IBatchContainer? GetCurrent(out Exception? exception)
    {
        exception = null;
        return _current;
    }

    public bool MoveNext()
    {
        var wasAttempted = _wasAttempted;
        _wasAttempted = false;
        if (_current?.Delivery is { IsDone: false } unfinished)
        {
            if (wasAttempted)
            {
                return true;
            }

            // The outcome is unknown. The cursor pauses until the stream is woken, or the agent would repeat this without an end.
            if (!_current.WasRead)
            {
                backlog.Cache.ReportUnobserved(unfinished.Message.Stream);
                _current = null;
                return false;
            }
        }

        if (_current is not null)
        {
            Position = Subscription is { } subscription ? backlog.Advance(subscription, Position + 1) : Position + 1;
            HandledFrom = _current.Delivery!.IsHandled ? HandledFrom : Position;
            backlog.Settle();
        }

        _current = backlog.MessageAt(Position) is { } next ? backlog.Cache.ForAgent(next, new Delivery(this, next)) : null;
        _current?.Delivery!.SkipItems(PartlyHandled.Position == Position ? PartlyHandled.HandledItems : 0);
        return _current is not null;
    }

    public void RecordDeliveryFailure()
    {
        _wasAttempted = true;
        _current?.Delivery?.IsFailureReported = true;
    }

    public void Refresh(StreamSequenceToken token)
    {
        // The position after the last message is that of the next one.
    }

    public void Dispose()
    {
        if (IsOpen)
        {
            IsOpen = false;
            backlog.Close(this);
        }
    }
}
