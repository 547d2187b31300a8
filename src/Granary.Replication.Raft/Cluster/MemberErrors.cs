using Granary.Mvcc.Errors;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The messages for a process that the cluster does not accept. Each names the way back.</summary>
internal static class MemberErrors
{
    public static string Removed(RaftEngineOptions options, ulong id) => options.Host is not null
        ? $"the replica {id:x} has been removed from its store"
        : $"the member {id:x} has been permanently removed from the cluster. To rejoin, " +
            (options.IsReadReplica ? "start with an empty data directory" : $"run {Rejoin(options)}") +
            (options.HasNamedStores ? ". Keep this directory until `granary store list` shows that all stores serve" : "");

    public static string CannotReplace(RaftEngineOptions options, EtcdException refusal) =>
        $"the data directory is new, but the read replica {options.Name} has run with another: mount its volume, or correct --data-dir. " +
        $"If that directory is lost, note that {refusal.Error.Text[CatalogErrors.Prefix.Length..]}";

    public static string DataLost(RaftEngineOptions options, ulong id) =>
        $"member {id:x} has already been bootstrapped with another data directory, and cannot return without the votes and the log in it. " +
        $"If that directory is lost, run `etcdctl member remove {id:x}`, then {Rejoin(options)}";

    public static string NotAdded(RaftEngineOptions options) =>
        $"the cluster has no member with the peer URLs {string.Join(',', options.PeerUrls)}: run {Add(options)} first, or correct --initial-advertise-peer-urls";

    private static string Add(RaftEngineOptions options) => $"`etcdctl member add {options.Name} --peer-urls={string.Join(',', options.PeerUrls)}`";

    private static string Rejoin(RaftEngineOptions options) => $"{Add(options)}, and start with an empty data directory and --initial-cluster-state=existing";
}
