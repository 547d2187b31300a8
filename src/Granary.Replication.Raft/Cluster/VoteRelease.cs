using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Lets one of two voters stop without ending the quorum: the other becomes the only voter.</summary>
/// <remarks>
/// This is an ordinary voter change, which both commit. The stopped member keeps its data and its membership, but cannot be elected
/// until <see cref="VoterAlignment"/> has returned its vote. If both stop concurrently, at most one is released, because only the leader
/// changes the voters, and it never releases itself.
/// </remarks>
internal sealed partial class VoteRelease(
    RaftOptions options, RaftLog log, ClusterView view, RaftLeader raftLeader, PeerClient client, ILogger logger)
{
    // Time for a transfer of the leadership, or for one election.
    private TimeSpan Timeout => 3 * options.Times.ElectionTimeout;

    /// <summary>Asks the other voter to continue alone, and returns whether it does. This member must have stopped serving.</summary>
    public async Task<bool> Request()
    {
        if (OtherVoter() is not { IsWitness: false } other)
        {
            return false;
        }

        // A member that reports itself as ready would get its vote back.
        raftLeader.StopServing();
        var request = new PeerRequest { ReleaseVote = new Empty() };
        for (var start = options.Clock.GetTimestamp(); options.Clock.GetElapsedTime(start) < Timeout;)
        {
            await raftLeader.Leave();
            var result = (await client.TryCall(other.Id, request, Timeout, CancellationToken.None))?.VoteRelease;
            if (result != VoteReleaseResult.NotLeader)
            {
                return result == VoteReleaseResult.Released;
            }

            await Task.Delay(options.Times.HeartbeatInterval / 4);
        }

        return false;
    }

    /// <summary>Handles the other voter's request.</summary>
    public async Task<VoteReleaseResult> Handle(ulong stopping, CancellationToken cancellationToken)
    {
        if (raftLeader.HasStopped || options.HasLowElectionPriority)
        {
            return VoteReleaseResult.Refused;
        }

        if (raftLeader.Won is not { } won)
        {
            return VoteReleaseResult.NotLeader;
        }

        if (OtherVoter() is not { } other || other.Id != stopping)
        {
            // The response to an earlier request may have been that of a term that ended during the change.
            return log.Voters.Ids.SetEquals([options.MemberId]) ? VoteReleaseResult.Released : VoteReleaseResult.Refused;
        }

        try
        {
            await won.Term.RemoveVoter(stopping, cancellationToken);
        }
        catch (EtcdException)
        {
            return VoteReleaseResult.NotLeader;
        }

        LogReleased(logger, other.Name, other.Id);
        return VoteReleaseResult.Released;
    }

    [LoggerMessage(
        17,
        LogLevel.Warning,
        "Member {Name} has stopped, and has no vote until it returns. Only this member has the writes until then. " +
        "If it does not return, run `etcdctl member remove {Member:x}`.")]
    private static partial void LogReleased(ILogger logger, string name, ulong member);

    // Null unless Raft's voters are this member and one other.
    private MemberRow? OtherVoter()
    {
        var voters = log.Voters.Ids;
        return voters.Count == 2 && voters.Contains(options.MemberId) ? view.Known.Find(voters.First(id => id != options.MemberId)) : null;
    }
}
