using System.Buffers.Binary;
using System.Net;
using DotNext.IO;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>A voter as the library sees it: it turns the library's calls into requests, and their responses into the library's results.</summary>
/// <param name="cluster">This process's node.</param>
/// <param name="log">This process's log.</param>
/// <param name="memberId">The voter, which may be this member.</param>
/// <param name="options">This member's settings.</param>
/// <param name="link">The link to the voter; null if it is this member.</param>
internal sealed class Peer(LibraryCluster cluster, RaftLog log, ulong memberId, RaftOptions options, PeerLink? link) : IRaftClusterMember, IDisposable
{
    private IRaftClusterMember.ReplicationState _state;

    // The end of the last request that the voter has accepted.
    private (TermNumber Term, RaftIndex Index) _acknowledged;

    private long _roundEnd;
    private CatchUpFeed? _catchUp;

    // Whether the voter's last response did not count toward the commit index.
    private volatile bool _isCatchingUp;

    // The last request for a vote, which may outlast the election.
    private volatile Task _vote = Task.CompletedTask;

    public event Action<ClusterMemberStatusChangedEventArgs> MemberStatusChanged
    {
        add => throw Unused();
        remove => throw Unused();
    }

    public ulong MemberId => memberId;

    /// <summary>Sends entries between the rounds; null if the voter is this member.</summary>
    public AppendWindow? Window { get; } = link is null ? null : new AppendWindow(memberId, link, log, cluster.Progress, options);

    /// <summary>The index after which the library's next round for this voter starts to read.</summary>
    public RaftIndex RoundEnd => new(Volatile.Read(ref _roundEnd));

    public ClusterMemberId Id { get; } = IdOf(memberId);

    // The library uses it only in its log and its metrics.
    public EndPoint EndPoint { get; } = new DnsEndPoint($"{memberId:x}", 0);

    public bool IsLeader => ReferenceEquals(cluster.Leader, this);

    public bool IsRemote => link is not null;

    public ClusterMemberStatus Status => ClusterMemberStatus.Unknown;

    ref IRaftClusterMember.ReplicationState IRaftClusterMember.State => ref _state;

    public static ClusterMemberId IdOf(ulong memberId)
    {
        Span<byte> bytes = stackalloc byte[ClusterMemberId.Size];
        bytes.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, memberId);
        return new ClusterMemberId(bytes);
    }

    public void ForgetFailure() => link?.ForgetFailure();

    public async Task<Result<PreVoteResult>> PreVoteAsync(long term, long lastLogIndex, long lastLogTerm, CancellationToken token)
    {
        await cluster.TimeoutRestored.WaitAsync(token);
        var request = cluster.NewPreVote(new RaftIndex(lastLogIndex), new TermNumber(lastLogTerm));
        var response = await AskForVote(new TermNumber(term), request, token);
        await cluster.LearnFromPreVote(response.Term, response.Committed, token);
        return new()
        {
            Term = response.Term.Value,
            Value = response.IsAccepted ? PreVoteResult.Accepted : PreVoteResult.RejectedByFollower,
        };
    }

    public async Task<Result<bool>> VoteAsync(long term, long lastLogIndex, long lastLogTerm, CancellationToken token)
    {
        var request = new RaftRequest.Vote(
            options.MemberId, new TermNumber(term), new RaftIndex(lastLogIndex), new TermNumber(lastLogTerm));
        var response = await AskForVote(request.Term, request, token);
        return new() { Term = response.Term.Value, Value = response.IsAccepted };
    }

    async Task<Result<ReplicationStatus>> IRaftClusterMember.AppendEntriesAsync<TEntry, TList>(
        long term, TList entries, long prevLogIndex, long prevLogTerm, long commitIndex, CancellationToken token)
    {
        var batch = (LibraryBatch)(object)entries;
        var previousIndex = new RaftIndex(prevLogIndex);
        var previousTerm = new TermNumber(prevLogTerm);
        var request = new RaftRequest.Append(
            options.MemberId, new TermNumber(term), previousIndex, previousTerm, batch.Entries, new RaftIndex(commitIndex));
        var response = await Replicate(request, batch, token);
        if (!response.IsAccepted)
        {
            cluster.OnRejected(request.Term);
        }
        else
        {
            Volatile.Write(ref _roundEnd, prevLogIndex + batch.Entries.Count);
        }

        var lastTerm = batch.Entries.Count > 0 ? batch.Entries[^1].Term : previousTerm;
        var result = ResultOf(response, lastTerm == request.Term, batch.IsPartial);
        _isCatchingUp = result != HeartbeatResult.ReplicatedWithLeaderTerm;
        return new() { Term = response.Term.Value, Value = new() { Result = result, LastIndex = response.LastPossibleMatch.Value } };
    }

    public async Task<Result<HeartbeatResult>> InstallSnapshotAsync(
        long term, IRaftLogEntry snapshot, long snapshotIndex, IDataTransferObject configuration, long configurationVersion, CancellationToken token)
    {
        var feed = _catchUp is { } running && running.Term.Value == term ? running : new CatchUpFeed(log, options, new TermNumber(term));
        _catchUp = feed;
        var response = await feed.Send(((LibraryEntry)snapshot).Snapshot!, request => Send(request, token));
        _isCatchingUp = true;
        return new() { Term = response.Term.Value, Value = ResultOf(response, snapshot.Term == term, isPartial: true) };
    }

    public ValueTask CancelPendingRequestsAsync() => default;

    public ValueTask<IReadOnlyDictionary<string, string>> GetMetadataAsync(bool refresh, CancellationToken token) => throw Unused();

    public Task<bool> ResignAsync(CancellationToken token) => throw Unused();

    public Task<long?> SynchronizeAsync(long commitIndex, CancellationToken token) => throw Unused();

    public void Dispose()
    {
    }

    private static NotSupportedException Unused() => new("Granary does not use this part of the consensus library.");

    private async Task<RaftResponse> AskForVote(TermNumber term, RaftRequest request, CancellationToken token)
    {
        var ballot = cluster.Ballots.Join(term, request is RaftRequest.PreVote, memberId, log.Voters.Ids.Count);

        // Checked for the vote too, because the voters may have changed since the pre-vote.
        var response = new RaftResponse(term, IsAccepted: cluster.MayCampaign);
        if (response.IsAccepted && link is not null)
        {
            token.ThrowIfCancellationRequested();
            var vote = Send(request, CancellationToken.None);
            _vote = vote;
            await Task.WhenAny(vote, ballot.Won).WaitAsync(token);
            response = vote.IsCompleted ? await vote : throw new MemberUnavailableException(this, "The election needs no further vote.");
        }

        if (response.IsAccepted)
        {
            ballot.Grant();
        }

        return response;
    }

    // The library commits the median of the indexes acknowledged so far in a round, not of all voters. That is safe only if they are all the same index. With
    // four or five voters, one lower acknowledgement would let it commit an entry that only two of them have.
    private HeartbeatResult ResultOf(RaftResponse response, bool endsInOwnTerm, bool isPartial)
    {
        if (!response.IsAccepted)
        {
            return HeartbeatResult.Rejected;
        }

        var isHidden = isPartial && cluster.Safeguards.HasFlag(Safeguards.PartialAcknowledgement);
        return endsInOwnTerm && !isHidden ? HeartbeatResult.ReplicatedWithLeaderTerm : HeartbeatResult.Replicated;
    }

    // The library sends each round to a voter on its own, so a slow voter would flush once per round and lag by its whole queue. A request therefore also
    // carries the later entries, and the rounds that it has covered need none. Such a round ends before the last entry sent, so it started before that
    // request was sent, and the response confirms leadership for it too.
    private async Task<RaftResponse> Replicate(RaftRequest.Append request, LibraryBatch batch, CancellationToken token)
    {
        var end = request.PreviousIndex + request.Entries.Count;
        if (!batch.IsPartial && _acknowledged.Term == request.Term && end < _acknowledged.Index)
        {
            token.ThrowIfCancellationRequested();
            return new RaftResponse(request.Term, IsAccepted: true);
        }

        // The round still sends a request, which confirms leadership, but not the entries that the pipeline has sent.
        if (await Window!.WithoutSentEntries(request, token) is { } empty)
        {
            request = empty;
        }
        else if (!batch.IsPartial && end < log.LastIndex)
        {
            var all = log.Read(request.PreviousIndex + 1, RaftIndex.MaxValue, options.MaxBatchBytes).Entries;
            if (all.Count > request.Entries.Count)
            {
                request = request with { Entries = all };
            }
        }

        // A silent voter is known as such once its vote has timed out, which is much sooner than this request would.
        await _vote.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var response = await SendWithRetries(request, batch.RequestedEnd, token);
        if (!response.IsAccepted && response.Term <= request.Term && Rewind(request, response.LastPossibleMatch) is { } rewound)
        {
            request = rewound;
            response = await SendWithRetries(request, batch.RequestedEnd, token);
        }

        _acknowledged = response.IsAccepted ? (request.Term, request.PreviousIndex + request.Entries.Count) : default;
        Window.OnRound(request.Term, _acknowledged.Index);
        return response;
    }

    // The library would go back only in its next round, and a round that commits nothing waits for every voter.
    private RaftRequest.Append? Rewind(RaftRequest.Append rejected, RaftIndex match)
    {
        if (match >= rejected.PreviousIndex || log.TermAt(match) is not { } term)
        {
            return null;
        }

        // The library takes the response for that of its own request, so this one must reach at least as far.
        var entries = log.Read(match + 1, RaftIndex.MaxValue, options.MaxBatchBytes).Entries;
        return match + entries.Count >= rejected.PreviousIndex + rejected.Entries.Count
            ? rejected with { PreviousIndex = match, PreviousTerm = term, Entries = entries }
            : null;
    }

    // The library steps down after one round without a majority. A voter that the majority may need gets the election timeout instead.
    private async Task<RaftResponse> SendWithRetries(RaftRequest.Append request, RaftIndex requestedEnd, CancellationToken token)
    {
        var start = options.Clock.GetTimestamp();
        while (true)
        {
            try
            {
                return await Send(request, token);
            }
            catch (MemberUnavailableException) when (IsNeeded() && options.Clock.GetElapsedTime(start) < options.Times.ElectionTimeout)
            {
                await Task.Delay(options.Times.HeartbeatInterval / 20, token);
            }
        }

        bool IsNeeded() => cluster.Progress.HasResponded(memberId, options.Times.ElectionTimeout)
            && !HasQuorumWithoutPeer(request.Term, requestedEnd);
    }

    // A voter that has not failed may be silent until its request times out, so it counts only once it has acknowledged a later entry.
    // That is not required while a voter is catching up, because the next round may then be unable to start until the retries have ended.
    private bool HasQuorumWithoutPeer(TermNumber term, RaftIndex requestedEnd)
    {
        var voters = cluster.Members;
        var others = voters.Where(peer => peer != this && !cluster.Progress.HasFailed(peer.MemberId)).ToList();
        var responsive = others.Exists(static peer => peer._isCatchingUp)
            ? others.Count
            : others.Count(peer => !peer.IsRemote || cluster.Progress.MatchOf(peer.MemberId, term) > requestedEnd);
        return 2 * responsive > voters.Count;
    }

    private async Task<RaftResponse> Send(RaftRequest request, CancellationToken token)
    {
        // The library does not wait for a replication in progress when it steps down. It cancels this token before the next leader's entries are accepted, so
        // a request that passes this check was read entirely from the log of its own term.
        token.ThrowIfCancellationRequested();
        try
        {
            return await link!.Send(request, token);
        }
        catch (Exception exception)
        {
            // Any other exception from a vote would make the library stop for good.
            token.ThrowIfCancellationRequested();
            throw new MemberUnavailableException(this, exception.Message, exception);
        }
    }
}
