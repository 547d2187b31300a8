using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Chooses a successor for this leader, and resigns in its favor.</summary>
internal sealed partial class LeaderHandover(
    RaftOptions options, RaftLog log, ClusterView view, PeerClient client, ClusterStateServer states, ILogger logger)
{
    private readonly LastSeen _resigned = new();

    /// <summary>Whether an election that this member has caused may still be in progress.</summary>
    public bool HasJustResigned => _resigned.IsWithin(options.Times.ElectionTimeout);

    /// <summary>Resigns if a voter has caught up, preferably in favor of one that can serve.</summary>
    public async Task ToAnyVoter(RaftTerm term, bool mustBeReady)
    {
        if (!term.TermEnded.IsCancellationRequested && await FindSuccessor(term, mustBeReady) is { } successor)
        {
            await To(term, successor);
        }
    }

    public Task To(RaftTerm term, ulong successor) => states.BetweenSwaps(async () =>
    {
        if (!term.TermEnded.IsCancellationRequested)
        {
            LogResigns(logger, successor, term.Number.Value);
            await term.Resign(successor);
            _resigned.Mark();
        }
    });

    [LoggerMessage(30, LogLevel.Information, "Transferring the leadership of term {Term} to member {Member:x}.")]
    private static partial void LogResigns(ILogger logger, ulong member, long term);

    private async Task<ulong?> FindSuccessor(RaftTerm term, bool mustBeReady)
    {
        var candidates = view.Known.Members
            .Where(row => row.Id != options.MemberId && !row.IsLeaving && log.Voters.Ids.Contains(row.Id) && term.IsCaughtUp(row.Id))
            .Select(async row => (row.Id, Status: await client.StatusOf(row.Id, CancellationToken.None)))
            .ToList();
        ulong? responsive = null;
        await foreach (var candidate in Task.WhenEach(candidates))
        {
            var (id, status) = await candidate;
            if (status is { IsReady: true })
            {
                return id;
            }

            if (status is not null)
            {
                responsive = id;
            }
        }

        return mustBeReady ? null : responsive;
    }
}
