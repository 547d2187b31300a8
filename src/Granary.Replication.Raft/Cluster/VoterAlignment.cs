using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Keeps Raft's voters in line with the cluster state, while this member is the leader.</summary>
/// <remarks>
/// A member becomes a voter only when it has caught up, and stops being one before the others refuse it. Either step would otherwise cost
/// the quorum a vote.
/// </remarks>
internal sealed partial class VoterAlignment(
    RaftOptions options, RaftLog log, ClusterView view, ClusterStateServer states, LeaderHandover handover, ILogger logger)
{
    public async Task Align(RaftTerm term, CancellationToken termEnded)
    {
        foreach (var row in view.Known.Members)
        {
            if (row.IsLeaving && row.Id == options.MemberId)
            {
                await handover.ToAnyVoter(term, mustBeReady: false);
            }
            else if (row.IsLeaving)
            {
                await term.RemoveVoter(row.Id, termEnded);
                var next = view.Known.Clone();
                next.RemoveMember(row.Id);
                next.Sequence++;
                if (await states.Swap(term, next))
                {
                    Log.Removed(logger, row.Id);
                }
            }
            else if (!row.IsLearner && !log.Voters.Ids.Contains(row.Id) && term.IsCaughtUp(row.Id))
            {
                await term.AddVoter(row.Id, termEnded);
                Log.Voter(logger, row.Id);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(31, LogLevel.Information, "Member {Member:x} has caught up, and is now a voter.")]
        public static partial void Voter(ILogger logger, ulong member);

        [LoggerMessage(32, LogLevel.Information, "Member {Member:x} has been removed.")]
        public static partial void Removed(ILogger logger, ulong member);
    }
}
