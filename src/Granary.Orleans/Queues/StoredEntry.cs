using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>The value of a queue's key: the messages of one stream that were published together. It is a stored format.</summary>
[GenerateSerializer, Alias("Granary.QueueEntry")]
internal sealed record StoredEntry([property: Id(0)] StreamId Stream, [property: Id(1)] StoredMessage[] Messages)
{
    /// <summary>In a dead letter, the subscription that has failed.</summary>
    [Id(2)]
    public Guid Subscription { get; init; }

    [Id(3)]
    public DateTimeOffset? FailedAt { get; init; }
}

/// <summary>The items of one call. They stay serialized until delivery, so the queue's silo needs none of their types.</summary>
[GenerateSerializer, Immutable, Alias("Granary.QueueItems")]
internal sealed record StoredMessage([property: Id(0)] int Count, [property: Id(1)] byte[] Items, [property: Id(2)] byte[]? Context)
{
    public int Bytes => Items.Length + (Context?.Length ?? 0);
}
