using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Replicas;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>Gives a replica its directory, before it opens.</summary>
/// <remarks>
/// A replica that has run may have voted, so it must never start again with an empty directory. The catalog therefore records the directory
/// before the first run, and a replica that has lost it is replaced by one with another ID.
/// </remarks>
internal static class ReplicaDirectory
{
    /// <exception cref="Exception">The replica cannot open. The message has the reason.</exception>
    public static async Task Prepare(StoreEnvironment environment, ulong storeId, ulong replicaId, CancellationToken cancellationToken)
    {
        var catalog = environment.Catalog;
        var state = catalog.State;
        var (store, replica) = Find(state);
        var path = environment.Directories.PathOf(storeId);
        var raft = RaftEngineSettings.WithRemedy(DataDirectory.RaftIn(path), environment.Options, store.Name);
        if (replica.Phase == ReplicaPhase.Leaving && !(replica.HasDirectory && Directory.Exists(path)))
        {
            // The store's leader removes it without its help.
            await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);
        }

        if (!replica.HasDirectory)
        {
            if (environment.Shortage() is { } shortage)
            {
                throw new IOException($"this member {shortage}");
            }

            await OwnThread.Run(() =>
            {
                environment.Directories.CreateEmpty(storeId, catalog.Host);
                return ReplicaBootstrap.Join(raft, environment.JournalIn, state, store, replica);
            }).Unwrap();
            await catalog.Change(edit => Find(edit.State).Replica.HasDirectory = true, cancellationToken);
            return;
        }

        await OwnThread.Run(() => environment.Directories.Adopt(storeId));
        if (!Directory.Exists(path))
        {
            await catalog.Change(await catalog.Survey(port: 0, cancellationToken), Rebuild, cancellationToken);
            throw new IOException(
                $"{path} is missing. The replica is rebuilt if two others serve; otherwise restore the directory, or move the replica");
        }

        if (raft.ReadIdentity().MemberId != replicaId)
        {
            throw new IOException($"{path} belongs to another replica: {raft.Remedy}");
        }

        void Rebuild(CatalogEdit edit)
        {
            var current = Find(edit.State);
            edit.Placement.TryRebuild(current.Store, current.Replica);
        }

        (StoreRow Store, ReplicaRow Replica) Find(ClusterState current) =>
            current.FindStore(storeId) is { } row && row.Find(replicaId) is { } own
                ? (row, own)
                : throw new IOException("the catalog no longer has this replica");
    }
}
