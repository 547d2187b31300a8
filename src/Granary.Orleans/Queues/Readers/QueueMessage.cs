using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Readers;

/// <summary>A message on its way to one subscriber. It records how far its items have been read.</summary>
[GenerateSerializer, Immutable, Alias("Granary.QueueMessage"), SerializationCallbacks(typeof(OnDeserializedCallbacks))]
internal sealed class QueueMessage : IBatchContainer, IOnDeserialized
{
    [NonSerialized]
    private Serializer _serializer;

    // The item that the reader has been given last, or the number of items once it has asked for more.
    [NonSerialized]
    private int? _reading;

    public QueueMessage(StreamId stream, StreamSequenceToken token, StoredMessage stored, Serializer serializer)
    {
        StreamId = stream;
        SequenceToken = token;
        Stored = stored;
        _serializer = serializer;
    }

    [Id(0)]
    public StreamId StreamId { get; }

    [Id(1)]
    public StreamSequenceToken SequenceToken { get; }

    [Id(2)]
    public StoredMessage Stored { get; }

    public bool WasRead => _reading is not null;

    /// <summary>
    /// After a failure, the number of items that the subscriber has handled. Orleans reads an item when the handler has returned for the
    /// previous one, but reads all before it calls the handler of a batch.
    /// </summary>
    public int HandledItems => _reading is { } item && item < Stored.Count ? item : Stored.HandledItems;

    /// <summary>Returns an unread copy.</summary>
    public QueueMessage With(StoredMessage stored) => new(StreamId, SequenceToken, stored, _serializer);

    // Orleans' own providers leave out the items of other types, which would then count as handled.
    public IEnumerable<Tuple<T, StreamSequenceToken>> GetEvents<T>()
    {
        _reading = Stored.HandledItems;
        var items = _serializer.Deserialize<object[]>(Stored.Items)!;
        if (items.Take(Stored.HandledItems..Stored.End).FirstOrDefault(static item => item is not T) is { } other)
        {
            throw SubscriberFailure.WrongType(
                $"An item of {StreamId} is a {other.GetType()}, but its subscriber takes {typeof(T)}. Subscribe with a common base " +
                "type, or give each type a stream of its own.");
        }

        for (var i = Stored.HandledItems; i < Stored.End; i++)
        {
            _reading = i;
            yield return new((T)items[i], ItemTokens.Of(StreamId, SequenceToken.SequenceNumber, SequenceToken.EventIndex + i));
        }

        _reading = Stored.Count;
    }

    public bool ImportRequestContext()
    {
        if (Stored.Context is not { } context)
        {
            return false;
        }

        try
        {
            RequestContextExtensions.Import(_serializer.Deserialize<Dictionary<string, object>>(context));
            return true;
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            throw new OrleansException($"The queue's silo cannot read the RequestContext of the item: {exception.Message}", exception);
        }
    }

    void IOnDeserialized.OnDeserialized(DeserializationContext context) =>
        _serializer = context.ServiceProvider.GetRequiredService<Serializer>();
}
