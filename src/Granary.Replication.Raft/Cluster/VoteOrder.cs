using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Orders the changes of Raft's voters so that the quorum never depends on a member that has just got its vote.</summary>
/// <remarks>
/// A vote that makes the number of voters even raises the quorum: two running voters of three would become two of four if the new one
/// failed. So the failed voter loses its vote first. It keeps its data and its membership, and is a candidate again when it returns.
/// <para>
/// Raft changes one voter at a time, which leaves two exceptions. Two candidates get their votes in succession, and the quorum needs the
/// first until the second has followed. And the successor of a single voter is needed from its first vote on.
/// </para>
/// </remarks>
internal static class VoteOrder
{
    /// <summary>Returns the member whose vote is granted or withdrawn next; null if no change is safe.</summary>
    public static VoteHolder? Next(IReadOnlyList<VoteHolder> members)
    {
        var voters = members.Where(static member => member.Votes).ToList();
        var running = voters.Count(static voter => voter.IsFit);
        if (running <= voters.Count / 2)
        {
            return null;
        }

        var candidates = members.Where(static member => member is { Votes: false, IsFit: true }).ToList();
        var failed = voters.Find(static voter => voter is { IsFit: false, IsDispensable: true });
        if (voters.Count % 2 == 0)
        {
            // One more voter leaves the quorum as it is, and one fewer lowers it.
            return candidates.FirstOrDefault() ?? failed;
        }

        if (candidates.Count == 0)
        {
            return null;
        }

        var hasSpareVoter = running > (voters.Count + 1) / 2;
        var isOnlySuccessor = members.Count == 2;
        return failed ?? (hasSpareVoter || candidates.Count > 1 || isOnlySuccessor ? candidates[0] : null);
    }

    /// <summary>Whether a replica may be removed. The remaining voters need a quorum even if one that is still joining fails.</summary>
    /// <param name="running">Those of the remaining voters that respond.</param>
    public static bool AllowsRemoval(StoreRow store, int remaining, IReadOnlyCollection<ulong> running)
    {
        var isOneJoining = running.Any(id => store.Find(id) is { Phase: ReplicaPhase.Joining });
        return running.Count - (isOneJoining ? 1 : 0) > remaining / 2;
    }
}
