using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The checks of <c>--strict-reconfig-check</c>, with etcd's errors. Each returns null if the change is allowed.</summary>
internal static class ReconfigurationChecks
{
    /// <summary>As in etcd, a member that was added to vote counts although it has not started.</summary>
    public static EtcdError? OfAdding(StateResult current, bool isLearner)
    {
        var voting = current.Cluster.Members.Where(static row => row is { IsLearner: false, IsLeaving: false }).ToList();
        var quorum = voting.Count == 1 ? 1 : Quorum(voting.Count + 1);
        return !isLearner && voting.Count(ClusterStates.HasStarted) < quorum ? EtcdError.NotEnoughStartedMembers
            : voting.Count(row => current.Active.Contains(row.Id)) < quorum ? EtcdError.Unhealthy
            : null;
    }

    /// <summary>Even without the strict checks, a voter with a replica must remain.</summary>
    public static EtcdError? OfRemoving(StateResult current, MemberRow leaving, bool isStrict)
    {
        if (leaving.IsLearner)
        {
            return null;
        }

        var remaining = current.Cluster.Members.Where(row => row is { IsLearner: false, IsLeaving: false } && row.Id != leaving.Id).ToList();
        return !remaining.Exists(row => row.HasStarted() && !row.IsWitness && current.Voters.Contains(row.Id)) ? EtcdError.NotEnoughStartedMembers
            : !isStrict ? null
            : remaining.Count(ClusterStates.HasStarted) < Quorum(remaining.Count) ? EtcdError.NotEnoughStartedMembers
            : current.Active.Contains(leaving.Id) && remaining.Count(row => current.Active.Contains(row.Id)) < Quorum(remaining.Count) ? EtcdError.Unhealthy
            : null;
    }

    private static int Quorum(int voters) => (voters / 2) + 1;
}
