using Granary.Replication.Commits;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Data;

/// <summary>The replica and the log of a server, opened before its silo starts and closed after that has stopped.</summary>
/// <param name="Location">Where the data is, for messages.</param>
internal sealed record ServerStorage(Replica Replica, ICommitLog Log, TemporarySpace TemporarySpace, string Location)
{
    /// <summary>Completes with the reason when the replica's store can no longer be written.</summary>
    public Task<string> StoreFailed { get; init; } = new TaskCompletionSource<string>().Task;

    /// <summary>Returns whether the log has failed only because the replica lags too far, which a restart repairs.</summary>
    public Func<bool> IsOutdated { get; init; } = static () => false;
}
