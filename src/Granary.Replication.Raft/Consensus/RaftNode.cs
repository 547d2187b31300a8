using Granary.Replication.Raft.Consensus.DotNext;
using Granary.Replication.Raft.Log;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Consensus;

/// <summary>
/// One member of a Raft cluster. It votes, follows, and leads when it is elected. The state machine reads the committed entries from the <see cref="RaftLog"/>.
/// </summary>
public sealed class RaftNode : IAsyncDisposable
{
    private const int QuickAttempts = 3;

    private readonly RaftLog _log;
    private readonly RaftOptions _options;
    private readonly LibraryCluster _cluster;
    private readonly RequestHandler _handler;
    private readonly Lock _gate = new();
    private RaftTerm? _term;

    private RaftNode(RaftLog log, RaftOptions options, LibraryCluster cluster, RequestHandler handler)
    {
        _log = log;
        _options = options;
        _cluster = cluster;
        _handler = handler;
    }

    /// <summary>Starts a member. The caller disposes of the log after the node.</summary>
    public static async Task<RaftNode> Start(
        RaftLog log, RaftOptions options, IRaftTransport transport, ISnapshotFetcher snapshots, ILogger logger, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfZero(options.MemberId);
        var promise = new VotePromise(options.Times.ElectionTimeout, options.Clock);

        // A member stores a leader's term before it responds, so one that is still in the founding term has promised nothing.
        var isNew = log.LastIndex == 1 && log.Term == log.Base.Term;
        if (!isNew && log.Safeguards.HasFlag(Safeguards.StartPromise))
        {
            promise.Renew();
            promise.Extend(options.PreviousElectionTimeout);
        }

        var cluster = new LibraryCluster(LibraryState.Create(log, options), log, options, transport, promise, logger);
        try
        {
            await cluster.Start(isNew, cancellationToken);
            return new RaftNode(log, options, cluster, new RequestHandler(cluster, log, promise, snapshots, options));
        }
        catch
        {
            await cluster.Stop();
            throw;
        }
    }

    /// <summary>Handles a request from another member. If it throws, the transport must send no response.</summary>
    public Task<RaftResponse> Handle(RaftRequest request) => _handler.Handle(request);

    /// <summary>Starts an election early, because the leader of a term has exited. That leader must not have relied on its lease.</summary>
    /// <remarks>If the other voters still hear from it, they reject the pre-vote, so a mistake disturbs nothing.</remarks>
    public async Task Replace(ulong leader, TermNumber term, CancellationToken cancellationToken)
    {
        await _handler.ReleaseFrom(term, cancellationToken);
        await CampaignInTurn(leader, term, cancellationToken);
    }

    /// <summary>Campaigns to succeed the leader of a term, unless this member's promise to it is in force, or it has a successor.</summary>
    /// <remarks>The pauses between the attempts double until the library's timer takes over.</remarks>
    public async Task CampaignInTurn(ulong leader, TermNumber term, CancellationToken cancellationToken)
    {
        // The voters take turns, so that they do not split the vote. An attempt fails if another voter has not noticed yet.
        var voters = _log.Voters.Ids.Where(id => id != leader).Order().ToList();
        var turn = _options.Times.HeartbeatInterval * 0.4;
        var rank = voters.IndexOf(_options.MemberId) + (_options.HasLowElectionPriority ? voters.Count : 0);
        await Task.Delay(turn * (Math.Max(rank, 0) + 0.1), cancellationToken);
        var pause = turn * voters.Count;
        var seenTerm = term;
        for (var attempt = 1; (attempt <= QuickAttempts || pause < _options.Times.ElectionTimeout / 2) && MaySucceed(); attempt++)
        {
            // An attempt aborts an election in progress, which may only be waiting for a disk. After a long pause, the vote was split.
            var isStuck = _log.Term == seenTerm && pause > _options.Times.HeartbeatInterval * 10;
            seenTerm = _log.Term;
            if (seenTerm == term || isStuck)
            {
                await _cluster.CampaignNow();
            }

            await Task.Delay(pause * (attempt <= QuickAttempts ? 1 : 1 + Random.Shared.NextDouble()), cancellationToken);
            pause *= 2;
        }

        bool MaySucceed() => voters.Contains(_options.MemberId) && _log.TermAt(_log.LastIndex) <= term && _cluster.MayCampaign;
    }

    /// <summary>Waits until this member is the leader and has committed all entries of earlier terms.</summary>
    public async Task<RaftTerm> WaitForLeadership(CancellationToken cancellationToken)
    {
        while (true)
        {
            // Leadership takes effect with the commit of the term's first entry.
            var commit = _log.NextCommit;
            if (_cluster.TryGetLeadership(out var number, out var termEnded))
            {
                lock (_gate)
                {
                    if (_term is null || _term.Number < number)
                    {
                        _term = new RaftTerm(_cluster, _log, _options, number, termEnded);
                    }

                    return _term;
                }
            }

            await commit.WaitAsync(cancellationToken);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.Stop();
        await (_term?.Ended ?? Task.CompletedTask);
    }
}
