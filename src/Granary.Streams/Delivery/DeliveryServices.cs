using Granary.Storage.Replicas;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Granary.Streams.Delivery;

/// <summary>The services that all partitions and deliveries of a silo use.</summary>
internal sealed record DeliveryServices(
    Replica Replica, CommitFanOut FanOut, IGrainFactory Grains, IOptions<DurableSubscriptionOptions> Options,
    ILogger<DeliveryAgent> Logger)
{
    /// <summary>Identifies this silo to the grains that it delivers to.</summary>
    public Guid Owner { get; } = Guid.NewGuid();

    public StreamRetries Retries { get; } = new(Logger);
}
