using System.Collections.Concurrent;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Decides with which processes this member communicates, and remembers what they have stated about themselves.</summary>
internal sealed class PeerGate(
    RaftEngineOptions options, Identity identity, ClusterView view, ListedMembers listed, ReadReplicaAccess replicas,
    EngineLifetime lifetime) : IPeerGate
{
    private readonly ConcurrentDictionary<ulong, Hello> _hellos = new();

    public IPeerSecurity? Security => options.Security;

    public Hello NewHello(Refusal refusal = Refusal.None) => new()
    {
        ClusterId = identity.Cluster.ClusterId,
        MemberId = identity.MemberId,
        DirectoryId = identity.DirectoryId,
        PeerUrls = { options.PeerUrls },
        ElectionTimeoutMilliseconds = (long)options.Times.ElectionTimeout.TotalMilliseconds,
        Refusal = refusal,
        NeedsNoLease = !options.Times.ReadsByLease,
        IsOfNamedStore = options.Host is not null,
        IsReadReplica = options.IsReadReplica,
    };

    public TimeSpan ElectionTimeoutOf(ulong member) => _hellos.TryGetValue(member, out var hello)
        ? TimeSpan.FromMilliseconds(hello.ElectionTimeoutMilliseconds) : options.Times.ElectionTimeout;

    public bool NeedsNoLease(ulong member) => _hellos.GetValueOrDefault(member) is { NeedsNoLease: true };

    /// <summary>The URLs to try for a member. Those that it has stated itself cover a member that this one's log does not have yet.</summary>
    public IReadOnlyList<string> UrlsOf(ulong member)
    {
        var row = view.Latest.Find(member);
        var logged = row?.PeerUrls ?? [];
        var stated = _hellos.GetValueOrDefault(member)?.PeerUrls ?? [];
        return [.. (options.Host?.PeerUrlsOf(member) ?? []).Union(logged).Union(stated).Union(listed.UrlsOf(row?.Name))];
    }

    public Refusal Admit(Hello other)
    {
        var refusal = Check(other);
        if (refusal == Refusal.None)
        {
            _hellos[other.MemberId] = other;
        }

        return refusal;
    }

    /// <summary>A member with another data directory has forgotten its votes and acknowledgements, so Raft's guarantees would not hold with it.</summary>
    public Refusal Check(Hello other)
    {
        if (other.ClusterId != identity.Cluster.ClusterId)
        {
            return Refusal.OtherCluster;
        }

        if (view.Known.Removed.Contains(other.MemberId))
        {
            return Refusal.Removed;
        }

        var knownDirectory = view.Latest.Find(other.MemberId)?.DirectoryId ?? 0;
        return knownDirectory == 0 || knownDirectory == other.DirectoryId ? Refusal.None : Refusal.OtherDirectory;
    }

    public Refusal CheckAccess(PeerConnection connection, PeerRequest? request) => replicas.Check(connection, request);

    public IOException Refused(Refusal refusal, Hello other)
    {
        if (refusal == Refusal.Removed)
        {
            lifetime.Remove(MemberErrors.Removed(options, identity.MemberId));
        }
        else if (refusal == Refusal.OtherDirectory && view.Latest.Find(identity.MemberId)?.DirectoryId != identity.DirectoryId)
        {
            lifetime.Fail(MemberErrors.DataLost(options, identity.MemberId));
        }
        else if (refusal == Refusal.NotAuthenticated)
        {
            lifetime.Fail(MemberErrors.NotAuthenticated);
        }

        return new IOException(options.WithSettingNames(refusal switch
        {
            Refusal.OtherCluster =>
                $"cluster ID mismatch: it is in cluster {other.ClusterId:x}, and this member in {identity.Cluster.ClusterId:x}. All founding members need the same " +
                "--initial-cluster, --initial-cluster-token and restored snapshot; correct them, and remove the data directory of the " +
                $"wrong member. If most members have lost their data instead, {MemberErrors.KeepData}",
            Refusal.StoreNotOpen => "its replica of this store is not open",
            Refusal.NotAuthenticated => MemberErrors.NotAuthenticated,
            Refusal.Removed => "it reports that this member has been removed",
            _ => OtherDirectory("it knows this member with another data directory"),
        }));
    }

    public IOException NotAdmitted(Refusal refusal) => new(options.WithSettingNames(refusal switch
    {
        Refusal.OtherDirectory => OtherDirectory("it has lost its data directory"),
        Refusal.NotAuthenticated => PeerAccess.Reason,
        Refusal.StoreNotOpen => "this member does not know yet whether authentication is enabled",
        _ => "it has been removed",
    }));

    private string OtherDirectory(string finding) => options.Host is null ? MemberErrors.OtherDirectory(finding) : finding;
}
