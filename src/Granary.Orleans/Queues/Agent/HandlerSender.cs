using Granary.Orleans.Queues.Handlers;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams.Filtering;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Gives an <see cref="IQueueHandler{TItem}"/> its waiting items. It runs in the agent's turns.</summary>
/// <param name="services">The provider's services.</param>
/// <param name="queue">The number of the agent's queue.</param>
/// <param name="host">The silo's services.</param>
/// <param name="stopped">A token that abandons the calls in flight.</param>
internal sealed class HandlerSender(QueueServices services, int queue, IServiceProvider host, CancellationToken stopped)
{
    public const int MaxItems = 1024;

    private const int MaxBytes = 256 << 10;

    private readonly IGrainFactory _grains = host.GetRequiredService<IGrainFactory>();

    // The agent applies a stream filter only to the message that it is delivering.
    private readonly bool _isFiltered = host.GetKeyedService<IStreamFilter>(services.Name) is not null;

    // The first grain of each class says so when it refuses the agent's own call.
    private readonly HashSet<GrainType> _handlers = [];

    public bool Knows(GrainId subscriber) => _handlers.Contains(subscriber.Type);

    public bool IsHandler(BacklogCursor cursor) => cursor.IsOfHandler |= Knows(cursor.Subscriber);

    public void Learn(BacklogCursor cursor)
    {
        _handlers.Add(cursor.Subscriber.Type);
        cursor.IsOfHandler = true;
    }

    /// <summary>Returns whether the delivery's message is handled. An exception is that of its first item that is not.</summary>
    public async Task<bool> TryDeliver(Delivery delivery)
    {
        var cursor = delivery.Cursor;
        var batch = BatchOf(delivery);
        RequestContext.Clear();

        // If the call fails without a response, any of its items may be the cause.
        cursor.MaxItems = 1;
        var result = await _grains.GetGrain<IHandlerExtension>(cursor.Subscriber).Handle(batch).WaitAsync(stopped);
        if (result is null)
        {
            _handlers.Remove(cursor.Subscriber.Type);
            cursor.IsOfHandler = false;
            return false;
        }

        cursor.LacksHandler = false;
        cursor.MaxItems = result.RetryWith ?? Math.Min(2 * batch.MaxItems, MaxItems);
        if (result.Through is { } through)
        {
            Advance(delivery, through);
        }

        return cursor.Backlog.HasTaken(batch.Subscription, delivery.Position);
    }

    private static void Advance(Delivery delivery, ItemAddress through)
    {
        // The queue's previous silo can have delivered an item that this one has not read yet.
        var cursor = delivery.Cursor;
        var position = cursor.Backlog.PositionOf(through.Revision, through.Index) ?? delivery.Position;
        var last = cursor.Backlog.MessageAt(position) ?? delivery.Message;
        var handledItems = through.Revision == last.Token.SequenceNumber ? through.Index - last.Token.EventIndex + 1 : last.Stored.End;
        cursor.Backlog.Advance(cursor.Subscription!.Value, handledItems >= last.Stored.End ? position + 1 : position);
        cursor.PartlyHandled = (position, handledItems);
        if (position == delivery.Position)
        {
            delivery.SkipItems(handledItems);
        }
    }

    private HandlerBatch BatchOf(Delivery delivery)
    {
        var cursor = delivery.Cursor;
        var subscription = cursor.Subscription!.Value;
        List<HandlerMessage> messages = [];
        var bytes = 0;
        var items = 0;
        var next = delivery.Message;
        do
        {
            messages.Add(new HandlerMessage(new ItemAddress(next.Token.SequenceNumber, next.Token.EventIndex), next.Stored));
            bytes += next.Stored.Bytes;
            items += next.Stored.End - next.Stored.HandledItems;
            next = _isFiltered || items >= cursor.MaxItems ? null : cursor.Backlog.MessageAt(delivery.Position + messages.Count);
        }
        while (next is not null && (next.Addressee ?? subscription) == subscription && bytes + next.Stored.Bytes <= MaxBytes);

        var entry = delivery.Message.EntryKey.ToArray();
        return new HandlerBatch(services.Name, queue, delivery.Message.Stream, subscription, entry, [.. messages], cursor.MaxItems);
    }
}
