using Granary.Replication;
using Granary.Storage.Replicas;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Granary.Streams.Delivery;

/// <summary>The services that all partitions and deliveries of a silo use.</summary>
internal sealed record DeliveryServices(
    Replica Replica, CommitFanOut FanOut, IGrainFactory Grains, IOptions<DurableSubscriptionOptions> Options,
    SubscriptionMetrics Metrics, ILogger<DeliveryAgent> Logger)
{
    private TaskCompletionSource _retry = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Identifies this silo to the grains that it delivers to.</summary>
    public Guid Owner { get; } = Guid.NewGuid();

    public StreamRetries Retries { get; } = new(Logger);

    /// <summary>Limits the warnings that a client can cause with each write.</summary>
    public MessageThrottle KeyWarnings { get; } = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    /// <summary>Completes at the next <see cref="RetryNow"/>.</summary>
    public Task NextRetry => Volatile.Read(ref _retry).Task;

    /// <summary>Ends the delays of all failed deliveries, because their next attempt may have another result.</summary>
    public void RetryNow() => Interlocked.Exchange(ref _retry, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
