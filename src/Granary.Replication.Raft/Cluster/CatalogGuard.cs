using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Refuses a change of the catalog or the members that would cost a store its last copy or its quorum.</summary>
/// <remarks>
/// <see cref="ClusterStateClient.Change"/> passes every change through it. It compares two states, and does not know the change's cause.
/// <list type="number">
/// <item>A store leaves the catalog only by a purge.</item>
/// <item>A member leaves only without replicas of live stores. A deleted store cannot move, and must keep a majority elsewhere.</item>
/// <item>Only a recovery changes the replicas of a store that has no quorum. Any other change could not complete.</item>
/// <item>The replicas that remain have a quorum, both now and after the planned moves.</item>
/// </list>
/// A member counts as gone once it is marked as leaving, so the leader completes its removal without another check.
/// </remarks>
internal static class CatalogGuard
{
    /// <exception cref="Mvcc.Errors.EtcdException">The change is refused. The text has the remedy.</exception>
    public static void Check(ClusterState before, ClusterState after, MemberObservations observed)
    {
        if (WhyRefused(before, after, observed) is { } reason)
        {
            throw CatalogErrors.Refused(reason);
        }
    }

    private static string? WhyRefused(ClusterState before, ClusterState after, MemberObservations observed)
    {
        foreach (var member in before.Members.Where(member => Stays(before, member.Id) && !Stays(after, member.Id)))
        {
            if (WhyNeeded(before, after, member.Id, observed) is { } reason)
            {
                return $"member {before.NameOf(member.Id)} {reason}";
            }
        }

        var changed = after.Stores.ToDictionary(static store => store.Id);
        foreach (var store in before.Stores)
        {
            if (!changed.Remove(store.Id, out var next) && !after.PurgedStores.Contains(store.Id))
            {
                return $"the store {store.Name} can only be removed with `granary store delete --purge`";
            }

            if (next is not null && WhyUnsafe(before, store, next, observed) is { } reason)
            {
                return reason;
            }
        }

        var stranded = changed.Values.FirstOrDefault(added => !added.Replicas.All(replica => Stays(after, replica.Host)));
        return stranded is null ? null : $"a member that is being removed cannot create {stranded.Name}: send the request to another";
    }

    private static bool Stays(ClusterState state, ulong member) => state.Find(member) is { IsLeaving: false };

    private static string? WhyNeeded(ClusterState before, ClusterState after, ulong member, MemberObservations observed)
    {
        var hosted = before.Stores.Where(store => store.ReplicaOn(member) is not null).ToList();
        if (hosted.Count(static store => !store.IsDeleted()) is > 0 and var live)
        {
            return $"has replicas of named stores ({live}): run `granary store drain {before.NameOf(member)}` first";
        }

        var kept = hosted.Find(store => store.Replicas.Sum(Weight) <= 0);
        return kept is null ? null : $"has a replica that the deleted store {kept.Name} needs: undelete or purge that store first";

        // A deleted store's replicas are closed, and do not report its voters. The majority must hold whichever of the uncertain ones vote.
        int Weight(ReplicaRow replica)
        {
            if (!replica.ServesClients() || !Remains(replica))
            {
                return -1;
            }

            return replica.HasConfirmedVote() ? 1 : 0;
        }

        // Another member that is down may never return, so it cannot stand in for a running one.
        bool Remains(ReplicaRow replica) => Stays(after, replica.Host) && (observed.IsUp(replica.Host) || !observed.IsUp(member));
    }

    private static string? WhyUnsafe(ClusterState state, StoreRow before, StoreRow after, MemberObservations observed)
    {
        if (before.Voters().Any() && !after.Voters().Any())
        {
            return $"the store {before.Name} would lose its last replica: move it to another member instead";
        }

        if (after.IsForced || after.IsDeleted())
        {
            return null;
        }

        var gains = after.Replicas.Any(replica => before.Find(replica.Id) is null);
        var replaces = before.Replicas.Any(replica => IsServing(replica) && !IsServing(after.Find(replica.Id)));
        if ((gains || replaces) && !observed.HasQuorum(before))
        {
            var remedy = LostQuorum.Remedy(state, before, observed);
            return $"the replicas of {before.Name} cannot change, because it has no quorum: {remedy}";
        }

        // A leaving replica closes its connections immediately, but the leader would never remove it.
        var losesVoter = before.Voters().Any(replica => after.Find(replica.Id)?.ServesClients() is not true);
        var breaksPlan = observed.Suffice(before.Planned()) && !observed.Suffice(after.Planned());
        return breaksPlan || (losesVoter && !observed.Suffice(after.Voters()))
            ? $"the remaining replicas of {before.Name} would have no quorum: `granary store list {before.Name}` shows which have failed"
            : null;

        static bool IsServing(ReplicaRow? replica) => replica is { Phase: ReplicaPhase.Serving };
    }
}
