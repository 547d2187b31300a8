using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Queries and elementary edits of the catalog of named stores.</summary>
internal static class StoreRows
{
    public static bool IsDeleted(this StoreRow store) => store.PurgeAt != 0;

    public static bool HasRetention(this StoreRow store) => store.RetentionMilliseconds > 0 || store.RetentionRevisions > 0;

    public static IEnumerable<StoreRow> LiveStores(this ClusterState state) => state.Stores.Where(static store => !store.IsDeleted());

    /// <summary>Returns a store unless it is deleted.</summary>
    public static StoreRow? FindStore(this ClusterState state, ulong id) => state.LiveStores().FirstOrDefault(store => store.Id == id);

    /// <inheritdoc cref="FindStore(ClusterState, ulong)"/>
    public static StoreRow? FindStore(this ClusterState state, string name) =>
        state.LiveStores().FirstOrDefault(store => store.Name == name);

    public static ReplicaRow? Find(this StoreRow store, ulong replica) => store.Replicas.FirstOrDefault(row => row.Id == replica);

    /// <summary>The replica that a host runs. If another one is to replace it there, that one waits until this one has left.</summary>
    public static ReplicaRow? ReplicaOn(this StoreRow store, ulong host) => store.Replicas.FirstOrDefault(row => row.Host == host);

    /// <summary>The replicas that the store has when its moves are complete.</summary>
    public static IEnumerable<ReplicaRow> Planned(this StoreRow store) =>
        store.Replicas.Where(static replica => replica.Phase is ReplicaPhase.Joining or ReplicaPhase.Serving);

    public static ReplicaRow? PlannedOn(this StoreRow store, ulong host) => store.Planned().FirstOrDefault(row => row.Host == host);

    public static bool ServesClients(this ReplicaRow replica) => replica.Phase is ReplicaPhase.Serving or ReplicaPhase.Replaced;

    /// <summary>The replicas that have joined, and are not leaving. Raft's voters differ during a move.</summary>
    public static IEnumerable<ReplicaRow> Voters(this StoreRow store) => store.Replicas.Where(ServesClients);

    /// <summary>Whether a replica may lose its vote while it does not respond: it is not established yet, or is on its way out.</summary>
    public static bool IsDispensable(this ReplicaRow replica) => replica.Phase != ReplicaPhase.Serving;

    /// <summary>Whether a replica is known to vote, even if none runs that could report Raft's voters.</summary>
    public static bool HasConfirmedVote(this ReplicaRow replica) => replica is { Phase: ReplicaPhase.Serving, IsVoteUnconfirmed: false };

    /// <summary>Returns a replaced replica to serving. It may have lost its vote meanwhile.</summary>
    public static void Reinstate(this ReplicaRow replica)
    {
        replica.Phase = ReplicaPhase.Serving;
        replica.IsVoteUnconfirmed = true;
    }

    /// <summary>Records which of the reinstated replicas are among Raft's voters.</summary>
    public static void ConfirmVotes(this StoreRow store, IEnumerable<ulong> voters)
    {
        foreach (var replica in store.Replicas.Where(replica => voters.Contains(replica.Id)))
        {
            replica.IsVoteUnconfirmed = false;
        }
    }

    /// <summary>The replicas for which a single voter waits. A store that admits no clients yet has no availability to protect.</summary>
    public static IEnumerable<ReplicaRow> ExpectedVoters(this StoreRow store) => store.IsReady ? store.Planned() : [];

    public static bool IsMoving(this StoreRow store) => store.Replicas.Any(static replica => replica.Phase != ReplicaPhase.Serving);

    /// <summary>Makes a host's replica the only one. Returns false, and changes nothing, if the host has none that has joined.</summary>
    public static bool TryForce(this StoreRow store, ulong host)
    {
        if (store.ReplicaOn(host) is not { HasDirectory: true, Phase: not ReplicaPhase.Joining } survivor)
        {
            return false;
        }

        survivor.Phase = ReplicaPhase.Serving;
        store.Replicas.Clear();
        store.Replicas.Add(survivor);
        store.LeaderHost = host;
        store.IsForced = true;
        return true;
    }
}
