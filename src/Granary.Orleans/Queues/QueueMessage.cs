using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>A message on its way to a subscriber. Its token is its entry's revision, and the position of its first item there.</summary>
[GenerateSerializer, Immutable, Alias("Granary.QueueMessage"), SerializationCallbacks(typeof(OnDeserializedCallbacks))]
internal sealed class QueueMessage : IBatchContainer, IOnDeserialized
{
    [NonSerialized]
    private Serializer _serializer;

    public QueueMessage(StreamId stream, EventSequenceTokenV2 token, StoredMessage stored, Serializer serializer)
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

    // As with Orleans' own providers, a subscriber gets only the items of its type.
    public IEnumerable<Tuple<T, StreamSequenceToken>> GetEvents<T>()
    {
        var items = _serializer.Deserialize<object[]>(Stored.Items)!;
        for (var i = 0; i < items.Length; i++)
        {
            if (items[i] is T item)
            {
                yield return new(item, new EventSequenceTokenV2(SequenceToken.SequenceNumber, SequenceToken.EventIndex + i));
            }
        }
    }

    public bool ImportRequestContext()
    {
        if (Stored.Context is { } context)
        {
            RequestContextExtensions.Import(_serializer.Deserialize<Dictionary<string, object>>(context));
        }

        return Stored.Context is not null;
    }

    void IOnDeserialized.OnDeserialized(DeserializationContext context) =>
        _serializer = context.ServiceProvider.GetRequiredService<Serializer>();
}
