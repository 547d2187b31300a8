using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Handlers;

/// <summary>How the queue's silo calls an <see cref="IQueueHandler{TItem}"/>.</summary>
[Alias("Granary.IHandlerExtension")]
internal interface IHandlerExtension : IGrainExtension
{
    /// <summary>Handles the first items of a batch. An exception is that of the first. Returns null if the grain is no handler.</summary>
    [Alias("Handle")]
    Task<HandlerResult?> Handle(HandlerBatch batch);
}

/// <summary>Consecutive messages of one stream, with the key of the first one's entry.</summary>
[GenerateSerializer, Immutable, Alias("Granary.HandlerBatch")]
internal sealed record HandlerBatch(
    [property: Id(0)] string Provider,
    [property: Id(1)] int Queue,
    [property: Id(2)] StreamId Stream,
    [property: Id(3)] Guid Subscription,
    [property: Id(4)] byte[] FirstEntry,
    [property: Id(5)] HandlerMessage[] Messages,
    [property: Id(6)] int MaxItems);

[GenerateSerializer, Immutable, Alias("Granary.HandlerMessage")]
internal sealed record HandlerMessage([property: Id(0)] ItemAddress Start, [property: Id(1)] StoredMessage Stored)
{
    public ItemAddress PositionOf(int item) => Start with { Index = Start.Index + item };
}

/// <param name="Through">All items up to this one have taken effect.</param>
/// <param name="RetryWith">None has, and a batch of this many may succeed.</param>
[GenerateSerializer, Immutable, Alias("Granary.HandlerResult")]
internal sealed record HandlerResult([property: Id(0)] ItemAddress? Through, [property: Id(1)] int? RetryWith = null);
