namespace Granary.Grains.Replication;

/// <summary>
/// The leader's interface for followers: it serves new records, and the index that a follower must reach before a linearizable read. There is one
/// per term, and its key is the term. Every method throws <see cref="Mvcc.Errors.EtcdException"/>.
/// </summary>
[Alias("Granary.IReplicationGrain")]
public interface IReplicationGrain : IGrainWithStringKey
{
    /// <summary>
    /// Confirms leadership after the call arrives, and returns the index of the last visible record. A replica that has this record has every
    /// write acknowledged before the call.
    /// </summary>
    [Alias("ReadIndex")]
    ValueTask<long> ReadIndex(CancellationToken cancellationToken);

    /// <summary>
    /// Returns the records after an index, and waits briefly for the first. They are null if they must be read from the database.
    /// </summary>
    [Alias("Records")]
    ValueTask<ReplicatedRecords> Records(long after, CancellationToken cancellationToken);
}
