using Granary.Streams.Reading;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Receives batches in the turns of a subscribing grain. Its aliases are a wire format between releases.</summary>
[Alias("Granary.IDeliveryExtension")]
internal interface IDeliveryExtension : IGrainExtension
{
    // The caller applies its own timeout, through the token.
    [Alias("Deliver"), ResponseTimeout("1.00:00:00")]
    Task<DeliveryResult> Deliver(Guid id, StreamId stream, long epoch, Guid owner, StreamBatch batch, CancellationToken cancellationToken);
}

/// <summary>A grain's response to a batch.</summary>
/// <param name="IsAcknowledged">Whether the grain has handled the whole batch. If not, it is sent again.</param>
/// <param name="RewindTo">The earlier revision from which the grain needs events first, or 0.</param>
[GenerateSerializer, Immutable, Alias("Granary.DeliveryResult")]
internal sealed record DeliveryResult([property: Id(0)] bool IsAcknowledged, [property: Id(1)] long RewindTo = 0)
{
    public static readonly DeliveryResult Acknowledged = new(true);
    public static readonly DeliveryResult Retry = new(false);

    /// <summary>The number of items at the start of an unacknowledged batch that need not be sent again.</summary>
    [Id(2)]
    public int Completed { get; init; }

    /// <summary>
    /// What the handler has thrown for the item after those, or null. It is text, because not every exception serializes.
    /// </summary>
    [Id(3)]
    public string? Error { get; init; }
}
