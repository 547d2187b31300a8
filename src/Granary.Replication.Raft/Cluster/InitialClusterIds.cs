using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Derives the IDs of a new cluster and of its members, in the way that etcd does.</summary>
internal static class InitialClusterIds
{
    public static ulong IdOf(this InitialCluster cluster, string name) =>
        Hash(Encoding.UTF8.GetBytes(string.Concat(cluster.UrlsOf(name).Order(StringComparer.Ordinal)) + cluster.Token));

    /// <param name="origin">
    /// The fingerprint of the initial data, or 0 for none. It is a part of the cluster ID, so founders with different data reject each
    /// other.
    /// </param>
    public static ClusterState StateOf(this InitialCluster cluster, ulong origin)
    {
        var rows = cluster.Members
            .Select(member => new MemberRow { Id = cluster.IdOf(member.Name), Name = member.Name, PeerUrls = { member.Urls } })
            .OrderBy(static row => row.Id)
            .ToList();
        var ids = rows.Select(static row => row.Id).Concat(origin == 0 ? [] : [origin]);
        return new ClusterState
        {
            ClusterId = Hash([.. ids.SelectMany(static id => BitConverter.GetBytes(id).Reverse())]),
            Sequence = 1,
            HasOrigin = origin != 0,
            Version = ClusterVersion.First,
            Members = { rows },
        };
    }

    [SuppressMessage("Security", "CA5350", Justification = "The hash only derives an ID, and must equal etcd's.")]
    private static ulong Hash(byte[] bytes) => BinaryPrimitives.ReadUInt64BigEndian(SHA1.HashData(bytes));
}
