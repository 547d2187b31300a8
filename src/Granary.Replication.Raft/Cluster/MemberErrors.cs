using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The messages for a process that the cluster does not accept. Each names the way back.</summary>
internal static class MemberErrors
{
    public const string KeepData =
        "to keep the data, stop all members, start the one that has it once with --force-new-cluster=true, " +
        "and add the others with `etcdctl member add` and empty data directories";

    public const string NotAuthenticated = $"the cluster refuses this read replica: {PeerAccess.Reason}";

    public static string Removed(RaftEngineOptions options, ulong id) => options.Host is not null
        ? $"the replica {id:x} has been removed from its store"
        : Removed(options, $"{id:x}");

    public static string Removed(RaftEngineOptions options, string member) =>
        $"the member {member} has been permanently removed from the cluster. To rejoin, " +
            (options.IsReadReplica ? "start with an empty data directory" : $"run {Rejoin(options)}") +
            (options.HasNamedStores ? ". Keep this directory until `granary store list` shows that all stores serve" : "");

    public static string CannotReplace(RaftEngineOptions options, EtcdException refusal) =>
        $"the data directory is new, but the read replica {options.Name} has run with another: mount its volume, or correct --data-dir. " +
        $"If that directory is lost, note that {refusal.Error.Text[CatalogErrors.Prefix.Length..]}";

    public static string DataLost(RaftEngineOptions options, ulong id) =>
        $"member {id:x} has already been bootstrapped with another data directory, and cannot return without the votes and the log in it. " +
        $"If that directory is lost, run `etcdctl member remove {id:x}`, then {Rejoin(options)}" +
        (options.Host is null ? $". If most members have lost theirs, no removal can succeed: {KeepData}" : "");

    public static string Outdated(RaftEngineOptions options, ulong id, string other) =>
        $"the data directory is from before the cluster grew, and {other} has later data. Mount this member's current volume. " +
        $"If that is lost, run `etcdctl member remove {id:x}`, then {Rejoin(options)}";

    /// <summary>Why two processes with the same cluster and member IDs refuse each other.</summary>
    public static string OtherDirectory(string finding) =>
        $"{finding}. If most members have lost their data, they may have created a second store: {KeepData}";

    public static string TwoStores(string first, string second) =>
        $"{first} and {second} are both in --initial-cluster, but each has a store of its own, and stores cannot be merged. " +
        "Stop the one whose data you do not need, move its data directory away, and start it after the other";

    public static string OtherUrls(RaftEngineOptions options, MemberRow self) =>
        $"the cluster knows it at {string.Join(',', self.PeerUrls)}. " +
        $"Run `etcdctl member update {self.Id:x} --peer-urls={string.Join(',', options.PeerUrls)}`. " +
        "If the members cannot reach each other, first restart each with the new URLs of all in --initial-cluster";

    public static string NotAdded(RaftEngineOptions options) =>
        $"the cluster has no member with the peer URLs {string.Join(',', options.PeerUrls)}: run {Add(options)} first, or correct --initial-advertise-peer-urls";

    private static string Add(RaftEngineOptions options) => $"`etcdctl member add {options.Name} --peer-urls={string.Join(',', options.PeerUrls)}`";

    private static string Rejoin(RaftEngineOptions options) => $"{Add(options)}, and start with an empty data directory and --initial-cluster-state=existing";
}
