using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The rules for read replicas: learners that add themselves to the cluster, and serve clients.</summary>
/// <remarks>A learner is part of no quorum, so adding one, or replacing one that has lost its data, cannot endanger a write.</remarks>
internal static class ReadReplicas
{
    private const int MaxCount = 16;

    /// <summary>Returns the ID of a replica at its first start: that of a learner that was added for it, or a new one.</summary>
    /// <exception cref="EngineFailedException">The cluster would not accept the replica.</exception>
    public static ulong ChooseId(StateResult current, RaftEngineOptions options)
    {
        var state = current.Cluster.Clone();
        var id = state.FindAt(options.PeerUrls) is { IsLearner: true } added && !added.HasStarted() ? added.Id : RandomId.New();
        Admit(state, id, options);
        try
        {
            CatalogGuard.Check(current.Cluster, state, MemberObservations.OfLeader(current));
            return id;
        }
        catch (EtcdException refusal)
        {
            throw new EngineFailedException(MemberErrors.CannotReplace(options, refusal));
        }
    }

    /// <summary>Refuses to start a replica without its flag before it has joined, because it would add itself as a voter.</summary>
    /// <exception cref="EngineFailedException">The flag is missing.</exception>
    public static void RequireFlag(Identity identity, RaftEngineOptions options, bool isLogEmpty)
    {
        if (identity.IsReadReplica && isLogEmpty && !options.IsReadReplica)
        {
            throw new EngineFailedException(
                "the data directory is that of a read replica which has not joined yet: start with --read-replica. For a voter, " +
                "run `etcdctl member add`, and start with an empty data directory");
        }
    }

    /// <summary>Adds a replica unless it is or was a member. It replaces an earlier replica with its name and peer URL.</summary>
    /// <exception cref="EngineFailedException">Another member has its peer URL, or the cluster has too many replicas.</exception>
    public static void Admit(ClusterState state, ulong id, RaftEngineOptions options)
    {
        if (state.Find(id) is null && !state.Removed.Contains(id))
        {
            if (state.FindAt(options.PeerUrls) is { } other)
            {
                state.RemoveMember(other.IsReplica() && other.Name == options.Name ? other.Id : throw new EngineFailedException(
                    $"member {other.Id:x} already has the peer URL {string.Join(',', other.PeerUrls)}: give this read replica " +
                    $"its own --initial-advertise-peer-urls, or run `etcdctl member remove {other.Id:x}`"));
            }

            state.Members.Add(new MemberRow { Id = id, PeerUrls = { options.PeerUrls }, IsLearner = true });
        }

        if (state.Find(id) is { IsLearner: true } && state.Members.Count(row => row.Id != id && row.IsReplica()) >= MaxCount)
        {
            throw new EngineFailedException(
                $"the cluster already has {MaxCount} read replicas, which is the limit: remove one with `etcdctl member remove`");
        }
    }

    /// <summary>
    /// The leader's pause after a request to a replica. It grows with their number, so that the leader sends larger requests instead of
    /// more of them: about a thousand per second in total.
    /// </summary>
    public static TimeSpan FeedPause(ClusterState state) => TimeSpan.FromMilliseconds(Math.Max(0, state.Members.Count(IsReplica) - 1));

    /// <summary>A promotion does not clear the mark, because a member of an earlier release may perform it.</summary>
    public static bool IsReplica(this MemberRow row) => row is { IsLearner: true, IsReadReplica: true };
}
