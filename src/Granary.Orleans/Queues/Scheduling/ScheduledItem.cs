using Granary.Client;
using Granary.Orleans.Queues;
using Orleans.Runtime;
using Orleans.Serialization;

namespace Granary.Orleans;

/// <summary>An item that is not due yet.</summary>
public sealed class ScheduledItem
{
    private readonly StoredEntry _stored;
    private readonly Serializer _serializer;

    internal ScheduledItem(Bytes key, StoredEntry stored, Serializer serializer)
    {
        var name = key.ToString().Split('/')[^1];
        Id = name.StartsWith('@') ? null : Uri.UnescapeDataString(name);
        _stored = stored;
        _serializer = serializer;
    }

    /// <summary>The ID by which it can be canceled; null if it has none.</summary>
    public string? Id { get; }

    /// <summary>The stream to which it will be published.</summary>
    public StreamId StreamId => _stored.Stream;

    /// <summary>Its time.</summary>
    public DateTimeOffset DueAt => _stored.DueAt.GetValueOrDefault();

    /// <summary>Deserializes the item.</summary>
    /// <exception cref="InvalidCastException">It has another type.</exception>
    public T GetItem<T>() => (T)_serializer.Deserialize<object[]>(_stored.Messages[0].Items)![0];
}
