namespace Granary.Replication.Raft.Cluster;

/// <summary>What the replica of a named store learns from its process. Replicas are identified by their member IDs in that store.</summary>
public interface IReplicaHost
{
    /// <summary>The default store's cluster version. Any member may get a replica, so the store must not exceed it.</summary>
    int Version { get; }

    /// <summary>Whether this replica accepts clients, or still has their connections.</summary>
    bool HasClients { get; }

    /// <summary>Whether the store relies on this replica. Otherwise it may fail, so that another member is tried.</summary>
    bool IsEstablished { get; }

    /// <summary>Whether a vote for this replica would put the store at risk now.</summary>
    bool DeclinesVote { get; }

    /// <summary>The replicas that are going to vote, which may not have registered yet.</summary>
    IEnumerable<ulong> ExpectedVoters { get; }

    /// <inheritdoc cref="StoreRows.IsDispensable"/>
    bool IsDispensable(ulong replica);

    /// <summary>Whether this replica may store so many more bytes of a snapshot without stopping the writes of other stores.</summary>
    bool HasSpaceToLoad(long bytes);

    /// <summary>The current peer URLs of another replica's host; none if the catalog does not have it.</summary>
    IEnumerable<string> PeerUrlsOf(ulong replica);

    /// <summary>Whether another replica's host has recently called this one. One probe for each pair of hosts serves all stores.</summary>
    bool IsReachedBy(ulong replica);
}
