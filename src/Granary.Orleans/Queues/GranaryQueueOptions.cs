namespace Granary.Orleans;

/// <summary>Options for a provider of queue streams. Their name is that of the provider.</summary>
public sealed class GranaryQueueOptions
{
    /// <summary>
    /// The number of queues over which the streams are spread. Each is read by one silo. The default is 8. The store records it, because
    /// all silos and clients need the same number.
    /// </summary>
    public int QueueCount { get; set; } = 8;

    /// <summary>The undelivered bytes of one queue at which it rejects items. The default is 32 MiB.</summary>
    /// <remarks>The queue's silo holds them in memory.</remarks>
    public long MaxBacklogBytes { get; set; } = 32 << 20;

    /// <summary>For how long a failing delivery is retried before its item becomes a dead letter. The default is five minutes.</summary>
    public TimeSpan RetryTime { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The grain classes with implicit subscriptions that only some silos have, by their names with or without the namespace. While any
    /// is missing from the cluster, all items wait. Without this, Orleans would find no subscriber, and the items would be deleted.
    /// </summary>
    public ICollection<string> RequiredSubscribers { get; } = [];
}
