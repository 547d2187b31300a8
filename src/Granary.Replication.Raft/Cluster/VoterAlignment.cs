using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Keeps Raft's voters in line with the cluster state, while this member is the leader.</summary>
/// <remarks>
/// A member becomes a voter only when it has loaded its replica and caught up, and stops being one before the others refuse it. Either step
/// would otherwise cost the quorum a vote.
/// </remarks>
/// <param name="host">Null for the default store.</param>
internal sealed partial class VoterAlignment(
    RaftOptions options,
    RaftLog log,
    ClusterView view,
    ClusterStateServer states,
    LeaderHandover handover,
    PeerClient client,
    IReplicaHost? host,
    ILogger logger)
{
    public async Task Align(WonTerm won, CancellationToken termEnded)
    {
        await RemoveLeaving(won.Term, termEnded);

        // Each member's vote changes at most once, so that a member that keeps failing cannot occupy the leader.
        HashSet<ulong> changed = [];
        while (VoteOrder.Next(await Holders(won, termEnded)) is { } next && changed.Add(next.Id))
        {
            if (next.Votes)
            {
                await won.Term.RemoveVoter(next.Id, termEnded);
                Log.Withdrawn(logger, next.Id);
            }
            else
            {
                await won.Term.AddVoter(next.Id, termEnded);
                Log.Voter(logger, next.Id);
            }
        }
    }

    private async Task<List<VoteHolder>> Holders(WonTerm won, CancellationToken termEnded)
    {
        var voters = log.Voters.Ids;
        List<ulong> candidates = [];
        foreach (var row in view.Known.Members.Where(row => !row.IsLearner && !row.IsLeaving && !voters.Contains(row.Id)))
        {
            if (won.Term.IsCaughtUp(row.Id) && await client.StatusOf(row.Id, termEnded) is { DeclinesVote: false })
            {
                candidates.Add(row.Id);
            }
        }

        // A new leader has not heard from all followers yet.
        var knowsFailures = won.Age > options.Times.ElectionTimeout;
        return [.. voters.Union(candidates).Union(host?.ExpectedVoters ?? []).Select(HolderOf)];

        VoteHolder HolderOf(ulong id)
        {
            var votes = voters.Contains(id);
            var isFit = votes ? id == options.MemberId || won.Term.IsResponding(id) : candidates.Contains(id);

            // In the default store, the operator has chosen all voters. One loses its vote only in exchange for another.
            var isDispensable = host?.IsDispensable(id) ?? candidates.Count > 0;
            return new VoteHolder(id, votes, isFit, isDispensable && knowsFailures);
        }
    }

    private async Task RemoveLeaving(RaftTerm term, CancellationToken termEnded)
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
        }
    }

    private static partial class Log
    {
        [LoggerMessage(31, LogLevel.Information, "Member {Member:x} has caught up, and is now a voter.")]
        public static partial void Voter(ILogger logger, ulong member);

        [LoggerMessage(32, LogLevel.Information, "Member {Member:x} has been removed.")]
        public static partial void Removed(ILogger logger, ulong member);

        [LoggerMessage(39, LogLevel.Information, "Member {Member:x} does not respond, and has no vote until it has caught up again.")]
        public static partial void Withdrawn(ILogger logger, ulong member);
    }
}
