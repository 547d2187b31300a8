using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Runs each term that this member wins, apart from its records, and decides when to hand it over.</summary>
/// <remarks>
/// Raft may elect a member that cannot serve clients: a witness, or a member that is starting or stopping. Such a leader is needed when it
/// has the newest entries, or when no silo has started yet. It replicates the log, and resigns as soon as a member that can serve has
/// caught up.
/// </remarks>
internal sealed class RaftLeader(
    RaftOptions options,
    RaftLog log,
    ClusterView view,
    PublishedIndex published,
    ClusterStateServer states,
    LeaderHandover handover,
    VoterAlignment alignment,
    IPortBinding port,
    Func<RaftTerm, CancellationToken, MemberFeeds> newFeeds)
{
    private volatile WonTerm? _won;
    private volatile bool _hasStopped;

    /// <summary>This member's current term; null if it is not the leader.</summary>
    public WonTerm? Won => _won is { Term.TermEnded.IsCancellationRequested: false } won ? won : null;

    /// <summary>The last term that this member has won, even if it is over.</summary>
    public WonTerm? LastWon => _won;

    /// <summary>When the role loop was last able to claim a term.</summary>
    public LastSeen LastReady { get; } = new();

    /// <summary>When another voter last reached this one. A follower does so several times per election timeout.</summary>
    public LastSeen LastReached { get; } = new();

    /// <summary>When this member was last the leader.</summary>
    public LastSeen LastLed { get; } = new();

    public bool HasStopped => _hasStopped;

    public bool IsReady => !_hasStopped && LastReady.IsWithin(options.Times.ElectionTimeout);

    /// <summary>Records that the role loop will claim no further term.</summary>
    public void StopServing() => _hasStopped = true;

    public async Task Run(RaftNode node, CancellationToken stopping)
    {
        while (true)
        {
            var term = await node.WaitForLeadership(stopping);
            using var termEnded = CancellationTokenSource.CreateLinkedTokenSource(term.TermEnded, stopping);
            var (index, committedTerm) = log.LastCommitted;
            if (committedTerm == term.Number)
            {
                // This member serves nothing before it has applied these entries, and no earlier leader still does.
                published.Publish(index, term.Number);
                _won = new WonTerm(term, index, options.Clock);
                published.Wake();
                await Lead(_won, termEnded.Token);
            }

            await Task.Delay(Timeout.Infinite, termEnded.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stopping.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Reads or swaps the cluster state. Returns null if this member is not the leader, or the outcome is unknown.</summary>
    public async Task<StateResult?> Handle(PeerRequest request) => Won is { } won ? await states.Handle(won.Term, request) : null;

    /// <summary>Transfers leadership to a voter that asks for it, if it has caught up.</summary>
    public void Yield(ulong voter)
    {
        if (Won is { } won && log.Voters.Ids.Contains(voter) && won.Term.IsCaughtUp(voter))
        {
            won.Prefer(voter);
        }
    }

    /// <summary>Ends the role loop's use of a term, and resigns if there is a successor.</summary>
    /// <param name="won">The term.</param>
    /// <param name="successor">The next leader, or 0 for any member that can serve.</param>
    public async Task Release(WonTerm won, ulong successor)
    {
        won.IsTransferredOnRequest = successor != 0 && !won.PreferredSuccessor.IsCompleted;
        await (successor == 0 ? HandOver(won) : handover.To(won.Term, successor));
        won.Release();
    }

    /// <summary>Resigns in favor of any voter, because this member is about to stop.</summary>
    public Task Leave() => Won is { } won ? handover.ToAnyVoter(won.Term, mustBeReady: false) : Task.CompletedTask;

    /// <summary>Resigns if a voter that can serve has caught up.</summary>
    public Task HandOver(WonTerm won) => handover.ToAnyVoter(won.Term, mustBeReady: true);

    private async Task Lead(WonTerm won, CancellationToken termEnded)
    {
        await using var feeds = newFeeds(won.Term, termEnded);
        var unreachable = 0;
        while (!termEnded.IsCancellationRequested)
        {
            var changed = states.NextChange;
            LastLed.Mark();
            feeds.Update();
            try
            {
                await alignment.Align(won, termEnded);

                // Twice in a row, because a process that was paused has not read its followers' requests yet.
                unreachable = IsUnreachable(won) ? unreachable + 1 : 0;
                var staysUnclaimed = won.IsFree && (!IsReady || won.Age > options.Times.RequestTimeout);
                if (won.IsReleased || staysUnclaimed || unreachable > 1)
                {
                    await HandOver(won);
                }
            }
            catch (Exception exception) when (exception is EtcdException or OperationCanceledException)
            {
                // The term is over, or a new voter has fallen behind again.
            }

            await changed.WaitAsync(options.Times.HeartbeatInterval, CoarseClock.Instance, termEnded)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Replication uses the leader's own connections, so it continues while the followers cannot connect to forward their writes. They must
    // be a majority alone.
    private bool IsUnreachable(WonTerm won)
    {
        // Followers of earlier versions call only once a second.
        var timeout = view.Known.Version >= ClusterVersion.WriteOrigins ? options.Times.ElectionTimeout : options.Times.RequestTimeout;
        var voters = log.Voters.Ids;
        var isReached = port.IsReached(voters, wasCalled: LastReached.IsWithin(timeout));
        return won.Age > timeout && !isReached && voters.Count(id => id != options.MemberId && won.Term.IsActive(id)) > voters.Count / 2;
    }
}
