using Granary.Streams.Registry;

namespace Granary.Streams.Delivery;

/// <summary>The deliveries of a partition that this silo owns.</summary>
internal abstract class Partition(PartitionId id, Checkpoint? stored) : IDisposable
{
    private long _batches;

    public PartitionId Id => id;

    /// <summary>The number of acknowledged batches.</summary>
    public long Batches => Interlocked.Read(ref _batches);

    /// <summary>The checkpoint that was last loaded or written, and the value of <see cref="Batches"/> that it includes.</summary>
    public (Checkpoint? Checkpoint, long Batches) Stored { get; set; } = (stored, 0);

    /// <summary>Returns the current progress, or null if the partition has no subscriptions.</summary>
    /// <param name="registryRevision">The partition knows all changes of its explicit subscriptions before this revision.</param>
    public abstract Checkpoint? Capture(long registryRevision);

    /// <summary>Returns a copy of the running deliveries.</summary>
    public abstract GrainDelivery[] ListDeliveries();

    public abstract void Dispose();

    protected void CountBatch() => Interlocked.Increment(ref _batches);
}
