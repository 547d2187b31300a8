using Google.Protobuf;
using Granary.Log.Segments;
using Granary.Mvcc;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>Creates the Raft directories of a named store's replicas. It needs no other member.</summary>
internal static class ReplicaBootstrap
{
    /// <summary>Creates that of the store's first replica, which is its only voter.</summary>
    public static Task Found(RaftDirectory directory, Func<string, SegmentLogOptions> journal, ClusterState catalog, StoreRow store)
    {
        var founder = store.Replicas.Single();
        var identity = IdentityOf(catalog, store, founder);
        identity.Cluster.Sequence = 1;
        var summary = new LogSummary { Cluster = identity.Cluster }.ToByteArray();
        return directory.Create(identity, journal, log => log.Bootstrap(new VoterSet([founder.Id]), term: 1, summary));
    }

    /// <summary>Creates that of a later replica, which adds itself to the store's state when it registers.</summary>
    public static Task Join(
        RaftDirectory directory, Func<string, SegmentLogOptions> journal, ClusterState catalog, StoreRow store, ReplicaRow replica) =>
        directory.Create(IdentityOf(catalog, store, replica), journal, bootstrap: null);

    // The state has the sequence 0, so any state of the store replaces it. Until then it names the replicas to ask for the leader.
    private static Identity IdentityOf(ClusterState catalog, StoreRow store, ReplicaRow own)
    {
        var cluster = new ClusterState { ClusterId = store.Id, HasOrigin = store.HasOrigin, Version = ClusterVersion.NamedStores };
        foreach (var replica in store.Replicas)
        {
            if (catalog.Find(replica.Host) is { } host)
            {
                cluster.Members.Add(new MemberRow { Id = replica.Id, Name = host.Name, PeerUrls = { host.PeerUrls } });
            }
        }

        return new Identity { MemberId = own.Id, Host = own.Host, DirectoryId = RandomId.New(), Cluster = cluster };
    }
}
