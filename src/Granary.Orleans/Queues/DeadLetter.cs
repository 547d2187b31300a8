using Granary.Orleans.Queues;
using Orleans.Runtime;
using Orleans.Serialization;

namespace Granary.Orleans;

/// <summary>The items of one <c>OnNextAsync</c> or <c>OnNextBatchAsync</c>, which one subscriber has kept failing to handle.</summary>
/// <remarks>The letter of an <see cref="IQueueHandler{TItem}"/> has only the item that has failed.</remarks>
public sealed class DeadLetter
{
    private readonly StoredEntry _stored;
    private readonly Serializer _serializer;

    internal DeadLetter(string id, StoredEntry stored, Serializer serializer)
    {
        Id = id;
        _stored = stored;
        _serializer = serializer;
    }

    /// <summary>Identifies the letter within its provider.</summary>
    public string Id { get; }

    /// <summary>The stream to which the items were published.</summary>
    public StreamId StreamId => _stored.Stream;

    /// <summary>The <c>HandleId</c> of the subscription.</summary>
    public Guid SubscriptionId => _stored.Subscription;

    /// <summary>The time of the last attempt.</summary>
    public DateTimeOffset FailedAt => _stored.FailedAt.GetValueOrDefault();

    /// <summary>
    /// The exception of the last attempt, with its stack trace, in at most 4,000 characters. It is null in a letter from a release that did
    /// not record it.
    /// </summary>
    public string? Error => _stored.Error;

    /// <summary>Deserializes the items.</summary>
    /// <exception cref="InvalidCastException">An item has another type. All have the type <see cref="object"/>.</exception>
    public IReadOnlyList<T> GetItems<T>()
    {
        var message = _stored.Messages[0];
        return [.. _serializer.Deserialize<object[]>(message.Items)![message.OnlyItem.GetValueOrDefault()..message.End].Cast<T>()];
    }
}
