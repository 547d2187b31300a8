using Granary.Platform;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Granary.Streams.Delivery;

/// <summary>The services that all partitions and deliveries of a silo use.</summary>
internal sealed record DeliveryServices(
    IChangeSource Source, IGrainFactory Grains, IOptions<DurableSubscriptionOptions> Options, SubscriptionMetrics Metrics,
    ILogger<DeliveryAgent> Logger)
{
    private TaskCompletionSource _clusterChange = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Identifies this silo to the grains that it delivers to.</summary>
    public Guid Owner { get; } = Guid.NewGuid();

    public StreamRetries Retries { get; } = new(Logger);

    /// <summary>Limits the warnings that a client can cause with each write.</summary>
    public MessageThrottle KeyWarnings { get; } = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    /// <summary>Completes when a silo joins, leaves or stops responding, after which an unreachable grain may be reachable.</summary>
    public Task NextClusterChange => Volatile.Read(ref _clusterChange).Task;

    public void OnClusterChanged() =>
        Interlocked.Exchange(ref _clusterChange, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
