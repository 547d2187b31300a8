namespace Granary.Orleans;

/// <summary>Options for a provider of queue streams. Their name is that of the provider.</summary>
public sealed class GranaryQueueOptions
{
    /// <summary>
    /// The number of queues over which the streams are spread. Each is read by one silo. The default is 8. The store records it, and takes
    /// another number when a silo starts while no other silo runs and all queues are empty.
    /// </summary>
    public int QueueCount { get; set; } = 8;

    /// <summary>The undelivered bytes at which a queue rejects the streams that have the backlog. The default is 32 MiB.</summary>
    /// <remarks>Other streams and handlers that publish may fill it to four times as much. The queue's silo holds it in memory.</remarks>
    public long MaxBacklogBytes { get; set; } = 32 << 20;

    /// <summary>For how long a failing delivery is retried before its item becomes a dead letter. The default is five minutes.</summary>
    /// <remarks>The time in which the store is unavailable or refuses the handler's writes does not count.</remarks>
    public TimeSpan RetryTime { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Grain classes whose items must wait even before their first start, by their names with or without the namespace. Until a silo has
    /// had each, no item is deleted, because their streams are unknown. Later, <see cref="QueueSubscribers"/> has them.
    /// </summary>
    public ICollection<string> RequiredSubscribers { get; } = [];

    /// <summary>An idle stream takes up to 2 KB. All of them get a tenth of the memory.</summary>
    internal long MaxIdleStreams { get; set; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 10 / 2000;
}
