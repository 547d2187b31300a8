using Granary.Mvcc.Keys;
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

    /// <summary>The mod revision of <see cref="ReservedKeys.Reset"/>, or 0. All partitions are started again when it changes.</summary>
    public long ResetRevision { get; set; }

    public StreamRetries Retries { get; } = new(Logger);

    public DroppedChanges Dropped { get; } = new();

    /// <summary>Limits the warnings that a client can cause with each write.</summary>
    public MessageThrottle KeyWarnings { get; } = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    /// <summary>Completes when a silo joins, leaves or stops responding, after which an unreachable grain may be reachable.</summary>
    public Task NextClusterChange => Volatile.Read(ref _clusterChange).Task;

    /// <summary>Opens a cursor that starts with the last reset of the store. Returns null if the revision is after that.</summary>
    public IStreamCursor? OpenAtReset(KeyRange keys, long from, KeyRange? within = null) => from <= ResetRevision
        ? Source.Open(keys, from, ResetRevision + 1, StreamItem.OfReset(from, ResetRevision + 1), within)
        : null;

    public void OnClusterChanged() =>
        Interlocked.Exchange(ref _clusterChange, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
