using Granary.Client.Connections;
using Granary.Orleans.Queues.Subscribers;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Delivers a stream's messages to one subscription, in order. It passes a message only when that is done.</summary>
internal sealed class SubscriptionLoop(Subscription subscription, StreamSubscribers stream, QueueReader reader)
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(500), TimeSpan.FromSeconds(4));

    private IAddressable? _reference;
    private bool _isClosed;
    private bool _isRunning;

    // When a handler's last batch has begun, and the end of the backlog at that time.
    private long _batchBegunAt;
    private long _endAtBatch;

    // The end of the last batch, until a lookup has shown that the subscription has outlasted it.
    private long _batchEnd;

    public Guid Id => subscription.Id;

    public GrainId Subscriber => subscription.Subscriber;

    public Subscription Subscription => subscription;

    public StreamSubscribers Stream => stream;

    public StreamBacklog Backlog => stream.Backlog;

    /// <summary>The first message that the subscriber has not taken.</summary>
    public long Position => Backlog.PositionOf(Id);

    /// <summary>The subscriber has had every message from this one up to <see cref="Position"/>.</summary>
    public long HandledFrom { get; private set; } = stream.Backlog.PositionOf(subscription.Id);

    public bool IsOpen => !_isClosed && !reader.IsClosed && !reader.Stopping.IsCancellationRequested;

    /// <summary>Whether it lets items collect, and will then have the stream's subscriptions looked up.</summary>
    public bool IsPausing { get; private set; }

    public Task Running { get; private set; } = Task.CompletedTask;

    /// <summary>The token that the subscriber's observer expects with its next message.</summary>
    public object? Handshake { get; set; }

    /// <summary>Whether the previous message became a dead letter because the subscriber has no handler.</summary>
    public bool LacksHandler { get; set; }

    /// <summary>Whether the subscriber is known to be an <see cref="IQueueHandler{TItem}"/>.</summary>
    public bool IsOfHandler { get; set; }

    /// <summary>How many items such a subscriber may take together. It falls after a failure.</summary>
    public int MaxItems { get; set; } = HandlerSender.MaxItems;

    /// <summary>The message in which its last batch has ended.</summary>
    public (long Position, int HandledItems) PartlyHandled { get; set; }

    /// <summary>Whether its subscription has ended. The loop is closed when it <see cref="MayClose"/>.</summary>
    public bool IsUnsubscribed { get; set; }

    /// <summary>A handler may unsubscribe and then fail, which undoes only its changes. So it still gets the items of that batch.</summary>
    public bool MayClose => IsUnsubscribed && Position >= _batchEnd;

    /// <summary>Records the position after the batch that its handler is about to get.</summary>
    public void OnBatch(long end) => _batchEnd = IsUnsubscribed || subscription.IsImplicit ? _batchEnd : end;

    public void Wake()
    {
        if (!_isRunning && Position < Backlog.End)
        {
            _isRunning = true;
            Running = Run();
        }
    }

    /// <summary>Returns a reference to one of the subscriber's extensions. It keeps the last, because a new one is expensive.</summary>
    public TExtension Reference<TExtension>(IGrainFactory grains)
        where TExtension : class, IAddressable =>
        (TExtension)(_reference = _reference as TExtension ?? grains.GetGrain<TExtension>(Subscriber));

    public void Close() => _isClosed = true;

    /// <summary>Passes a message that the subscriber has not handled, and will not.</summary>
    public void Pass(Delivery delivery)
    {
        Backlog.Advance(Id, delivery.Position + 1);
        HandledFrom = delivery.Position + 1;
    }

    private async Task Run()
    {
        try
        {
            while (IsOpen && Backlog.MessageAt(Position) is { } message)
            {
                var delivery = new Delivery(this, message);
                delivery.SkipItems(PartlyHandled.Position == Position ? PartlyHandled.HandledItems : 0);
                if (IsOfHandler)
                {
                    await Pace();
                }

                await Deliver(delivery);
                reader.Failures.Report.Remove(delivery);
                stream.Settle();
            }
        }
        catch (Exception) when (!IsOpen)
        {
            // The queue's next reader delivers the message.
        }
        finally
        {
            _isRunning = false;
        }
    }

    // Only items that have arrived since the last batch wait, so a backlog drains at full speed.
    private async ValueTask Pace()
    {
        var delay = Position >= _endAtBatch ? reader.Pacing.DelayAfter(_batchBegunAt) : TimeSpan.Zero;
        if (delay > TimeSpan.Zero)
        {
            IsPausing = true;
            await Task.Delay(delay, reader.Stopping);
            IsPausing = false;
            stream.LookUp().Ignore();
        }

        (_batchBegunAt, _endAtBatch) = (reader.Pacing.Begin(_batchBegunAt), Backlog.End);
    }

    private async Task Deliver(Delivery delivery)
    {
        var isForAnother = delivery.Message.Addressee is { } addressee && addressee != Id;
        if (isForAnother || !reader.Sender.PassesFilter(delivery))
        {
            Pass(delivery);
        }

        var delay = Delays.First;
        while (await IsPending(delivery))
        {
            if (await reader.Sender.TrySend(delivery) is not { } failure || !await IsPending(delivery))
            {
                continue;
            }

            if (await reader.Failures.Resolve(delivery, failure))
            {
                delay = Delays.First;
                continue;
            }

            await Task.Delay(delay, reader.Stopping);
            delay = Delays.Next(delay);
        }
    }

    // Nothing notifies the loop that its subscriber has unsubscribed.
    private async ValueTask<bool> IsPending(Delivery delivery)
    {
        if (!subscription.IsImplicit && IsOpen && Position == delivery.Position)
        {
            await stream.LookUp();
            OnBatch(end: 0);
        }

        return IsOpen && Position == delivery.Position;
    }
}
