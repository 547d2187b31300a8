using Granary.Orleans.Queues.Handlers;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams.Filtering;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Gives an <see cref="IQueueHandler{TItem}"/> its waiting items.</summary>
internal sealed class HandlerSender(QueueServices services, int queue, IServiceProvider host)
{
    public const int MaxItems = 1024;

    private const int MaxBytes = 256 << 10;

    private readonly IGrainFactory _grains = host.GetRequiredService<IGrainFactory>();

    // A stream filter has seen only the first message.
    private readonly bool _isFiltered = host.GetKeyedService<IStreamFilter>(services.Name) is not null;

    // The first grain of each class says so when it refuses the call to an observer.
    private readonly HashSet<GrainType> _handlers = [];

    public bool IsHandler(SubscriptionLoop loop) => loop.IsOfHandler |= _handlers.Contains(loop.Subscriber.Type);

    public void Learn(SubscriptionLoop loop)
    {
        _handlers.Add(loop.Subscriber.Type);
        loop.IsOfHandler = true;
    }

    /// <summary>An exception is that of the first item that is not handled.</summary>
    public async Task Send(Delivery delivery)
    {
        var loop = delivery.Loop;
        var batch = BatchOf(delivery);
        loop.OnBatch(delivery.Position + batch.Messages.Length);

        // If the call fails without a response, any of its items may be the cause.
        loop.MaxItems = 1;
        var result = await loop.Reference<IHandlerExtension>(_grains).Handle(batch);
        if (result is null)
        {
            _handlers.Remove(loop.Subscriber.Type);
            loop.IsOfHandler = false;
            return;
        }

        loop.LacksHandler = false;
        loop.MaxItems = result.RetryWith ?? Math.Min(2 * batch.MaxItems, MaxItems);
        if (result.Through is { } through)
        {
            Advance(delivery, through);
        }
    }

    private static void Advance(Delivery delivery, ItemAddress through)
    {
        // The queue's previous silo can have delivered an item that this one has not read yet.
        var loop = delivery.Loop;
        var position = loop.Backlog.PositionOf(through.Revision, through.Index) ?? delivery.Position;
        var last = loop.Backlog.MessageAt(position) ?? delivery.Message;
        var handledItems = through.Revision == last.Token.SequenceNumber ? through.Index - last.Token.EventIndex + 1 : last.Stored.End;
        loop.Backlog.Advance(loop.Id, handledItems >= last.Stored.End ? position + 1 : position);
        loop.PartlyHandled = (position, handledItems);
        if (position == delivery.Position)
        {
            delivery.SkipItems(handledItems);
        }
    }

    private HandlerBatch BatchOf(Delivery delivery)
    {
        var loop = delivery.Loop;
        var subscription = loop.Id;
        List<HandlerMessage> messages = [];
        var bytes = 0;
        var items = 0;
        var next = delivery.Message;
        do
        {
            messages.Add(new HandlerMessage(new ItemAddress(next.Token.SequenceNumber, next.Token.EventIndex), next.Stored));
            bytes += next.Stored.Bytes;
            items += next.Stored.End - next.Stored.HandledItems;
            next = _isFiltered || items >= loop.MaxItems ? null : loop.Backlog.MessageAt(delivery.Position + messages.Count);
        }
        while (next is not null && (next.Addressee ?? subscription) == subscription && bytes + next.Stored.Bytes <= MaxBytes);

        var entry = delivery.Message.EntryKey.ToArray();
        return new HandlerBatch(services.Name, queue, delivery.Message.Stream, subscription, entry, [.. messages], loop.MaxItems);
    }
}
