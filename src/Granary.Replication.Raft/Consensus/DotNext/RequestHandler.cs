using System.Diagnostics.CodeAnalysis;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>Handles the requests of other members. It keeps this member's vote promise, and passes the library only the requests that it handles correctly.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Requests may still arrive after the node has stopped, and the semaphore has no wait handle.")]
internal sealed class RequestHandler(LibraryCluster cluster, RaftLog log, VotePromise promise, ISnapshotFetcher snapshots, RaftOptions options)
{
    // One at a time, so that no vote is granted between a promise and the acknowledgement that depends on it.
    private readonly SemaphoreSlim _turn = new(1);
    private TermNumber _resignedTerm;

    public async Task<RaftResponse> Handle(RaftRequest request)
    {
        switch (request)
        {
            case RaftRequest.Ping:
                return new RaftResponse(log.Term, IsAccepted: true);
            case RaftRequest.PreVote preVote:
                var committed = log.LastCommitted;
                return (promise.IsInForce ? Rejection() : await cluster.Handle(preVote)) with { Committed = committed };
        }

        // By then the sender has stopped waiting. Without the limit, its retries would pile up while this member's disk is stalled.
        if (!await _turn.WaitAsync(options.Times.ElectionTimeout))
        {
            throw new TimeoutException("An earlier request is still waiting for the disk.");
        }

        try
        {
            if (request is RaftRequest.Vote vote)
            {
                return promise.IsInForce ? Rejection() : await cluster.Handle(vote);
            }

            if (request.Term < log.Term || request.Term <= _resignedTerm)
            {
                return Rejection();
            }

            if (request is RaftRequest.Resigned resigned)
            {
                return await Release(resigned);
            }

            promise.Renew();
            return request is RaftRequest.Append append ? await Append(append) : await Install((RaftRequest.Snapshot)request);
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>Ends the promise to the leader of a term, which has exited and needed no lease. Its next request would renew it.</summary>
    public async Task ReleaseFrom(TermNumber term, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken);
        if (log.Term == term)
        {
            promise.Release();
        }

        _turn.Release();
    }

    private RaftResponse Rejection() => new(log.Term, IsAccepted: false);

    // This member has acknowledged no later leader, because it stores a leader's term first. The leases of earlier leaders ended before the sender's election.
    private async Task<RaftResponse> Release(RaftRequest.Resigned request)
    {
        _resignedTerm = request.Term;
        if (request.Successor != 0 && request.Successor != options.MemberId)
        {
            cluster.DeferToSuccessor(request.Term);
        }

        promise.Release();
        if (request.Successor == options.MemberId)
        {
            // This is the only attempt, and a follower sends nothing that would have shown it that a voter is back.
            foreach (var voter in cluster.Members)
            {
                voter.ForgetFailure();
            }

            await cluster.CampaignNow();
        }

        return new RaftResponse(log.Term, IsAccepted: true);
    }

    private async Task<RaftResponse> Append(RaftRequest.Append request)
    {
        // Committed entries match every leader's. The library would reject a request that starts before the base, and all earlier ones that follow.
        var (committed, term) = log.LastCommitted;
        if (request.PreviousIndex < committed)
        {
            var skipped = (int)Math.Min(committed - request.PreviousIndex, request.Entries.Count);
            request = request with { PreviousIndex = committed, PreviousTerm = term, Entries = [.. request.Entries.Skip(skipped)] };
        }

        // This log is known to match the leader's only up to the end of the request. A later entry may be a deposed leader's.
        var commitIndex = RaftIndex.Min(request.CommitIndex, request.PreviousIndex + request.Entries.Count);
        var response = await cluster.Handle(request with { CommitIndex = commitIndex });
        return response.IsAccepted ? response : response with { LastPossibleMatch = log.LastPossibleMatch(request.PreviousIndex) };
    }

    private async Task<RaftResponse> Install(RaftRequest.Snapshot request)
    {
        // After a restart, the commit index can be far behind entries that the log has. They are enough, and a witness has no snapshot to give.
        if (log.TermAt(request.Base.Index) == request.Base.Term)
        {
            return await Append(new RaftRequest.Append(request.From, request.Term, request.Base.Index, request.Base.Term, [], request.Base.Index));
        }

        var isNeeded = request.Base.Index > log.CommitIndex;
        if (isNeeded && snapshots.HasOrFetches(request.Base, request.From))
        {
            return await cluster.Handle(request);
        }

        // To the library this is a heartbeat that matches nothing. It would reject a snapshot that is not needed, and the leader would send it forever.
        var response = await cluster.Handle(new RaftRequest.Append(request.From, request.Term, RaftIndex.MaxValue, 0, [], 0));
        return new RaftResponse(response.Term, IsAccepted: !isNeeded && response.Term <= request.Term);
    }
}
