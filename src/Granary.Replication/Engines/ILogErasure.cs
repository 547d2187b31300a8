using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Engines;

/// <summary>Removes old records from every place in which an engine keeps them for this member. One call runs at a time.</summary>
public interface ILogErasure
{
    /// <summary>Removes at least the records before a state's last compaction, and the copies of the store from before it.</summary>
    /// <param name="state">A published state. The replica has removed its compacted history.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="IOException">Some of them may remain; the data is unchanged.</exception>
    Task Erase(ReplicaState state, CancellationToken cancellationToken);
}
