using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Data;

/// <summary>The replica and the log of a store, opened before the silo starts and closed after that has stopped.</summary>
/// <param name="Location">Where the data is, for messages.</param>
internal sealed record ServerStorage(
    Replica Replica, ICommitLog Log, ILogErasure LogErasure, ILeadership Leadership, TemporarySpace TemporarySpace, string Location)
{
    /// <summary>Completes with the reason when the replica's store can no longer be written.</summary>
    public Task<string> StoreFailed { get; init; } = new TaskCompletionSource<string>().Task;
}
