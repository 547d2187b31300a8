using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Orleans.Runtime;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Queries and edits of a <see cref="ClusterState"/>.</summary>
internal static class ClusterStates
{
    // Every change carries the whole state, so this list is bounded.
    private const int MaxRemovedUrls = 32;

    public static MemberRow? Find(this ClusterState state, ulong id)
    {
        for (var i = 0; i < state.Members.Count; i++)
        {
            if (state.Members[i].Id == id)
            {
                return state.Members[i];
            }
        }

        return null;
    }

    /// <summary>The member that has one of these peer URLs.</summary>
    public static MemberRow? FindAt(this ClusterState state, IEnumerable<string> urls) =>
        state.Members.FirstOrDefault(row => UrlComparer.Overlap(row.PeerUrls, urls));

    /// <summary>The name of a member, or its ID if it has none or was removed; empty for 0.</summary>
    public static string NameOf(this ClusterState state, ulong id) =>
        state.Find(id) is { Name.Length: > 0 } member ? member.Name : id == 0 ? "" : $"{id:x}";

    /// <summary>The zone that counts for placement; empty for none.</summary>
    public static string ZoneOf(this ClusterState state, ulong id) =>
        state.Version >= ClusterVersion.StoreRepair ? state.Find(id)?.Hosting?.Zone ?? "" : "";

    /// <summary>Whether a member's stored peer URLs lead to a process with these settings.</summary>
    public static bool IsAt(this MemberRow member, RaftEngineOptions options) =>
        UrlComparer.Overlap(member.PeerUrls, options.PeerUrls) || UrlComparer.ResolveAlike(member.PeerUrls, options.PeerUrls);

    public static bool HasStarted(this MemberRow member) => member.DirectoryId != 0;

    /// <summary>Removes a member for good, with its silos and its replicas of named stores.</summary>
    public static void RemoveMember(this ClusterState state, ulong id)
    {
        if (state.Find(id) is { } member)
        {
            state.Members.Remove(member);
            state.Removed.Add(id);
            state.RecordRemovedUrls(member);
            state.RetireSilos(silo => silo.MemberId == id);
            state.RaiseVersion();
            foreach (var replica in state.Stores.SelectMany(static store => store.Replicas).Where(replica => replica.Host == id))
            {
                replica.Phase = ReplicaPhase.Leaving;
            }
        }
    }

    public static void RetireSilos(this ClusterState state, Func<SiloRow, bool> isDead)
    {
        foreach (var silo in state.Silos.Where(silo => silo.Status != (int)SiloStatus.Dead && isDead(silo)))
        {
            silo.Status = (int)SiloStatus.Dead;
            silo.Version = ++state.SiloTableVersion;
            silo.ChangedAt = DateTime.UtcNow.Ticks;
        }
    }

    /// <inheritdoc cref="ClusterVersion.Held"/>
    public static int HeldVersion(this ClusterState state) =>
        ClusterVersion.Held(state.Version, [.. state.Members.Select(static member => member.MaxVersion)]);

    public static void RaiseVersion(this ClusterState state)
    {
        // A minority of the founders must not lock out the others, which may run the first release that had this engine.
        var voters = state.Members.Where(static member => !member.IsLearner).ToList();
        var assumed = voters.Count(static member => member.MaxVersion > 0) > voters.Count / 2 ? 0 : ClusterVersion.RangesAndLimits;
        state.Version = ClusterVersion.Raised(state.Version, state.Members.Select(static member => member.MaxVersion).Append(assumed));
    }

    // As in etcd, a member has no name until it has started.
    public static RegisteredMember AsRegistered(this MemberRow member) =>
        new(member.Id, member.IsWitness || member.Silo.Length > 0 ? member.Name : "", member.PeerUrls, member.ClientUrls, member.Silo, member.Process, member.IsLearner)
        {
            Release = member.Release,
            MaxVersion = member.MaxVersion,
        };

    private static void RecordRemovedUrls(this ClusterState state, MemberRow member)
    {
        // Read replicas come and go, and would displace the voters.
        if (!member.IsReplica())
        {
            var urls = state.RemovedPeerUrls.Except(member.PeerUrls).Concat(member.PeerUrls).TakeLast(MaxRemovedUrls).ToList();
            state.RemovedPeerUrls.Clear();
            state.RemovedPeerUrls.Add(urls);
        }
    }
}
