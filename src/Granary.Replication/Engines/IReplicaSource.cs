using Granary.Replication.Roles;
using Granary.Storage.Stores;

namespace Granary.Replication.Engines;

/// <summary>Brings a starting member's replica up to date. Its methods block, and wait for as long as the engine is unreachable.</summary>
public interface IReplicaSource
{
    /// <summary>Fills a new store from a snapshot. A restored or imported store instead becomes the initial state of a new cluster.</summary>
    /// <param name="store">The store.</param>
    /// <param name="fromScratch">Whether to replace the store's content, because <see cref="CatchUp"/> has found it too old.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <exception cref="EngineFailedException">The snapshot cannot be used, or the store does not belong to this cluster.</exception>
    void Seed(IStore store, bool fromScratch, CancellationToken cancellationToken);

    /// <summary>Applies all records that may be published now.</summary>
    /// <exception cref="ReplicaTooOldException">The log no longer has the next record, so the replica must be seeded again.</exception>
    /// <exception cref="EngineFailedException">The replica does not belong to this cluster.</exception>
    void CatchUp(Follower follower, CancellationToken cancellationToken);
}
