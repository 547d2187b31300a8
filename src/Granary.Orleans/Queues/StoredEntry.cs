using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>The value of a queue's key: the messages of one stream that were published together. It is a stored format.</summary>
[GenerateSerializer, Alias("Granary.QueueEntry")]
internal sealed record StoredEntry([property: Id(0)] StreamId Stream, [property: Id(1)] StoredMessage[] Messages)
{
    /// <summary>In a dead letter, the subscription that has failed. In a queue, the only subscription that gets the entry.</summary>
    [Id(2)]
    public Guid Subscription { get; init; }

    [Id(3)]
    public DateTimeOffset? FailedAt { get; init; }

    [Id(4)]
    public string? Error { get; init; }

    /// <summary>The time of an item that is not in its queue yet.</summary>
    [Id(5)]
    public DateTimeOffset? DueAt { get; init; }

    /// <summary>In a dead letter, the ID of the grain that has failed, if that is known.</summary>
    [Id(6)]
    public string? Subscriber { get; init; }
}

/// <summary>The items of one call. They stay serialized until delivery, so the queue's silo needs none of their types.</summary>
[GenerateSerializer, Immutable, Alias("Granary.QueueItems")]
internal sealed record StoredMessage([property: Id(0)] int Count, [property: Id(1)] byte[] Items, [property: Id(2)] byte[]? Context)
{
    /// <summary>The <see cref="HandlerDepth"/> of its producer.</summary>
    [Id(3)]
    public int Depth { get; init; }

    /// <summary>How many of the first items the subscriber has handled already. Only a message for one subscription has any.</summary>
    [Id(4)]
    public int HandledItems { get; init; }

    /// <summary>The producer's span, in the format of the W3C.</summary>
    [Id(5)]
    public string? TraceParent { get; init; }

    [Id(6)]
    public string? TraceState { get; init; }

    /// <summary>The baggage of the producer's span, as names that are each followed by their value.</summary>
    [Id(7)]
    public string?[]? Baggage { get; init; }

    /// <summary>The item that a dead letter stands for, if the others have not failed.</summary>
    [Id(8)]
    public int? OnlyItem { get; init; }

    /// <summary>The position after the last item to deliver.</summary>
    public int End => OnlyItem + 1 ?? Count;

    public int Bytes => Items.Length + (Context?.Length ?? 0) + (Baggage?.Sum(static text => text?.Length) ?? 0);
}

/// <summary>The subscribers that are ahead of the slowest one of their stream. It is a stored format.</summary>
[GenerateSerializer, Alias("Granary.QueueCheckpoint")]
internal sealed record StoredCheckpoint([property: Id(0)] StreamId Stream, [property: Id(1)] StoredPosition[] Positions);

/// <summary>The token of the last message that a subscription has taken.</summary>
[GenerateSerializer, Alias("Granary.QueuePosition")]
internal sealed record StoredPosition([property: Id(0)] Guid Subscription, [property: Id(1)] long Revision, [property: Id(2)] int Index);

/// <summary>How many deliveries of a queue are failing, and those that have failed longest. It is a stored format, as JSON.</summary>
internal sealed record StoredFailures(int Count, StoredFailure[] Oldest);

internal sealed record StoredFailure(
    string? Namespace, string Key, Guid Subscription, string Subscriber, string Error, int Attempts, DateTimeOffset Since);
