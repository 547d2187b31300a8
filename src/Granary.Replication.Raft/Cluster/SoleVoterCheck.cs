using Granary.Replication.Engines;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Finds listed members that have continued this member's store without it.</summary>
/// <remarks>
/// A member that is the only voter of its own log needs no quorum, so Raft cannot tell it that its directory is from before a growth, or
/// that another member was forced too.
/// </remarks>
internal sealed class SoleVoterCheck(RaftEngineOptions options, ulong id, RaftLog log, ClusterView view, ListedMembers listed)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private bool Applies => listed.IsCurrent && log.Voters.Ids.Count == 1 && log.Voters.Ids.Contains(id);

    /// <param name="isLeading">Whether this member's node runs, and so may be the leader that confirms another member's state.</param>
    /// <exception cref="EngineFailedException">There is such a member.</exception>
    public async Task Run(bool isLeading, CancellationToken cancellationToken)
    {
        var responses = Applies ? await Discovery.Ask(options, ListedMembers.Others(options), cancellationToken) : [];
        foreach (var response in responses)
        {
            if (ErrorOf(response, isLeading) is { } error)
            {
                throw new EngineFailedException(error);
            }
        }
    }

    /// <summary>Repeats the check while this member is the only voter, because the others may start later.</summary>
    public async Task Repeat(CancellationToken stopping)
    {
        while (Applies)
        {
            await Task.Delay(Interval, stopping);
            await Run(isLeading: true, stopping);
        }
    }

    private string? ErrorOf(Discovery.Response response, bool isLeading)
    {
        var own = view.Latest;
        if (response.State is not { Cluster: var other } state || other.ClusterId != own.ClusterId || response.MemberId == id)
        {
            return null;
        }

        var hasOtherLeader = state.IsConfirmed && !isLeading;
        if (own.Removed.Contains(response.MemberId))
        {
            var isForked = hasOtherLeader || other.Removed.Contains(id);
            return isForked ? MemberErrors.TwoStores($"this member, {options.Name},", $"{response}") : null;
        }

        // A process that is about to join has no row yet. One that has a row has received it from a leader.
        var hasJoinedElsewhere = other.Find(response.MemberId) is not null && own.Find(response.MemberId) is null;
        return hasOtherLeader || hasJoinedElsewhere ? MemberErrors.Outdated(options, id, $"{response}") : null;
    }
}
