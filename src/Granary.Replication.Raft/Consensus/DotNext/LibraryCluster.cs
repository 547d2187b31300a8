using System.Diagnostics.CodeAnalysis;
using DotNext.IO.Log;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Log;
using Granary.Replication.Roles;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>The library's node, which runs elections, replication and voter changes. This class keeps its member list equal to the log's voters.</summary>
internal sealed class LibraryCluster : RaftCluster<Peer>
{
    // The rounds of replication in which a new voter must catch up. They follow each other without a pause.
    private const int CatchUpRounds = 16;

    private readonly LibraryState _state;
    private readonly RaftLog _log;
    private readonly RaftOptions _options;
    private readonly IRaftTransport _transport;
    private readonly VotePromise _promise;
    private readonly ILogger _logger;
    private readonly SemaphoreSlim _voterChange = new(1);
    private readonly Signal _votersApplied = new();
    private readonly LastSeen _transferred = new();
    private volatile VoterSet? _appliedVoters;
    private long _transferredTerm;
    private long _rejectedTerm;
    private bool _isStartingCampaign;
    private volatile Task _timeoutRestored = Task.CompletedTask;
    private Task _background = Task.CompletedTask;

    [SetsRequiredMembers]
    public LibraryCluster(LibraryState state, RaftLog log, RaftOptions options, IRaftTransport transport, VotePromise promise, ILogger logger)
        : base(new Settings(options))
    {
        AuditTrail = state;
        LibraryTimers<Peer>.LastLeaderContact(this) = LibraryTimers<Peer>.Never;
        _state = state;
        _log = log;
        _options = options;
        _transport = transport;
        _promise = promise;
        _logger = logger;
    }

    public Safeguards Safeguards => _log.Safeguards;

    public MemberProgress Progress { get; } = new();

    public Ballots Ballots { get; } = new();

    /// <summary>False while the library's member list lags the log. A candidate could otherwise lag by two voter changes, and win with a disjoint quorum.</summary>
    public bool MayCampaign => HasCurrentVoters && !_promise.IsInForce && !IsDeferring;

    /// <summary>A pre-vote waits for this task. The candidate would otherwise have only the short timeout to collect its votes.</summary>
    public Task TimeoutRestored => _timeoutRestored;

    protected override ILogger Logger => _logger;

    private bool HasCurrentVoters => ReferenceEquals(_appliedVoters, _log.Voters);

    private bool IsDeferring =>
        _log.Term.Value <= Interlocked.Read(ref _transferredTerm) && _transferred.IsWithin(_options.Times.ElectionTimeout / 2);

    /// <summary>Whether an exception of the library means that this member is no longer the leader.</summary>
    public static bool IsEndOfTerm(Exception exception) => exception is NotLeaderException or ObjectDisposedException;

    /// <param name="isNew">Whether this is a founder that has not heard of any election.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    public async Task Start(bool isNew, CancellationToken cancellationToken)
    {
        // The library makes a sole voter the leader of its old term, without a vote.
        if (_log.Voters.Ids.SetEquals([_options.MemberId]))
        {
            // If a second voter was being added, that one may be the leader and hold this member's promise.
            while (_log.PendingVoterChange != 0 && _promise.IsInForce)
            {
                await Task.Delay(_options.Times.HeartbeatInterval, cancellationToken);
            }

            _log.TryPropose(new RaftEntry(await _state.StartCampaign(), EntryKind.Data, default));
        }

        await ApplyVoters(cancellationToken);
        await StartAsync(cancellationToken);
        StartFollowing();
        _background = Task.WhenAll(
            Task.Run(FollowVoters, CancellationToken.None),
            isNew && !_options.HasLowElectionPriority ? CampaignAsFounder() : Task.CompletedTask);
    }

    public async Task Stop()
    {
        await StopAsync(CancellationToken.None);
        await _background;
        await DisposeAsync();
    }

    /// <summary>Returns whether this member is the leader and has committed the first entry of its term.</summary>
    public bool TryGetLeadership(out TermNumber term, out CancellationToken termEnded)
    {
        // Not the log's term: the library stores a higher term before it steps down, and a proposal in that term would impersonate its leader.
        termEnded = LeadershipToken;
        term = _state.CampaignTerm;
        return !termEnded.IsCancellationRequested;
    }

    /// <summary>Appends an entry, and returns its index once it is committed.</summary>
    public async Task<RaftIndex> Propose(RaftEntry proposal, CancellationToken cancellationToken)
    {
        var entry = new LibraryEntry(proposal);
        try
        {
            await ReplicateAsync(entry, cancellationToken);
            return entry.Index;
        }
        catch (Exception exception) when (IsEndOfTerm(exception))
        {
            throw new EtcdException(entry.Index == 0 ? EtcdError.LeaderChanged : EtcdError.Timeout, outcomeUnknown: entry.Index != 0);
        }
    }

    /// <summary>Runs a voter change alone, once the previous one is committed and in force. The library would derive it from an outdated set otherwise.</summary>
    public async Task WithSettledVoters(Func<CancellationToken, Task> change, CancellationToken cancellationToken)
    {
        await _voterChange.WaitAsync(cancellationToken);
        try
        {
            await _log.WaitForCommit(_log.PendingVoterChange, cancellationToken);
            for (var applied = _votersApplied.Next; !HasCurrentVoters; applied = _votersApplied.Next)
            {
                await applied.WaitAsync(cancellationToken);
            }

            await change(cancellationToken);

            // The caller may shut a removed member down now, so the commit must survive a restart.
            await _log.Flush();
        }
        finally
        {
            _voterChange.Release();
        }
    }

    /// <returns>False if the member has not caught up.</returns>
    public async Task<bool> AddVoter(ulong member, CancellationToken cancellationToken)
    {
        using var peer = NewPeer(member);
        using var voters = new LibraryVoters(_log.Voters);
        return await AddMemberAsync(peer, CatchUpRounds, voters, static peer => peer.MemberId, cancellationToken);
    }

    public async Task RemoveVoter(ulong member, CancellationToken cancellationToken)
    {
        using var voters = new LibraryVoters(_log.Voters);
        await RemoveMemberAsync(Peer.IdOf(member), voters, static peer => peer.MemberId, cancellationToken);
    }

    /// <summary>Steps down if this member is the leader.</summary>
    public async Task Resign()
    {
        try
        {
            await ResignAsync(CancellationToken.None);
        }
        catch (Exception exception) when (exception is OperationCanceledException or ObjectDisposedException)
        {
            // The node is stopping, which also ends its term.
        }
    }

    /// <summary>Leaves the election after a term to its leader's chosen successor, for half an election timeout.</summary>
    /// <remarks>A resignation ends the promises, so a campaign that is still pending from an earlier election could win first.</remarks>
    public void DeferToSuccessor(TermNumber term)
    {
        Interlocked.Exchange(ref _transferredTerm, term.Value);
        _transferred.Mark();
    }

    /// <summary>Starts an election without waiting for the election timeout. The library has no such operation, so its timer is restarted with no delay.</summary>
    public async Task CampaignNow()
    {
        // A concurrent call would take the short timeout for the usual one, and restore that.
        if (Interlocked.Exchange(ref _isStartingCampaign, true))
        {
            return;
        }

        try
        {
            await EnableStandbyModeAsync();
            await WithShortTimeout(() => RevertToNormalModeAsync().AsTask());
        }
        finally
        {
            Volatile.Write(ref _isStartingCampaign, false);
        }
    }

    /// <summary>Runs an action while the library's election timeout is 1 ms. Calls must not overlap.</summary>
    public async Task WithShortTimeout(Func<Task> action)
    {
        var usual = LibraryTimers<Peer>.ElectionTimeout(this);
        var restored = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _timeoutRestored = restored.Task;
        try
        {
            LibraryTimers<Peer>.ElectionTimeout(this) = 1;
            await action();
        }
        finally
        {
            LibraryTimers<Peer>.ElectionTimeout(this) = usual;
            restored.SetResult();
        }
    }

    /// <summary>Called when a follower rejects this leader's entries.</summary>
    public void OnRejected(TermNumber term)
    {
        if (Interlocked.Exchange(ref _rejectedTerm, term.Value) != term.Value)
        {
            _ = CommitFirstEntry();
        }
    }

    public PeerLink NewLink(ulong member) => new(_transport, _options.MemberId, member, _options.Times, Progress);

    /// <summary>A link that does not count as progress, because a member with a stalled disk also responds to pings.</summary>
    public PeerLink NewPingLink(ulong member) => new(_transport, _options.MemberId, member, _options.Times, new MemberProgress());

    public RaftRequest.PreVote NewPreVote(RaftIndex lastIndex, TermNumber lastTerm)
    {
        var committed = _log.LastCommitted;
        return new RaftRequest.PreVote(_options.MemberId, _log.Term, lastIndex, lastTerm, committed);
    }

    /// <summary>Adopts the term and the commit index of the other side of a pre-vote. Without either, a majority can fail to elect a leader forever.</summary>
    /// <remarks>
    /// The library ignores the term, so the member with the longest log can keep asking for a term that the others have passed. And a member that does not
    /// count itself as a voter does not campaign, but rejects candidates with a shorter log. That blocks the election if it has removed itself and the others
    /// do not know that this is committed, or if it was added and does not know.
    /// </remarks>
    public async Task LearnFromPreVote(TermNumber term, (RaftIndex Index, TermNumber Term) committed, CancellationToken cancellationToken)
    {
        if (term > _log.Term)
        {
            // A vote request that no log can satisfy only raises the term. The library ignores it while there is a leader.
            await VoteAsync(AnyKnownMember(), term.Value, lastLogIndex: -1, lastLogTerm: -1, stateVersion: 0, cancellationToken);
        }

        // The term must be adopted first: from then on, every leader that this member accepts has the committed entry.
        await _log.LearnCommit(committed, term, cancellationToken);
    }

    public async Task<RaftResponse> Handle(RaftRequest.PreVote request)
    {
        ForgetLeader();
        await LearnFromPreVote(request.Term, request.Committed, CancellationToken.None);
        var result = await PreVoteAsync(
            AnyKnownMember(),
            (request.Term + 1).Value,
            request.LastIndex.Value,
            request.LastTerm.Value,
            stateVersion: 0,
            CancellationToken.None);
        return new RaftResponse(new TermNumber(result.Term), result.Value == PreVoteResult.Accepted);
    }

    /// <summary>Handles a vote request. Only one may be in progress at a time.</summary>
    public async Task<RaftResponse> Handle(RaftRequest.Vote request)
    {
        ForgetLeader();
        _state.Candidate = request.From;
        var result = await VoteAsync(
            AnyKnownMember(), request.Term.Value, request.LastIndex.Value, request.LastTerm.Value, stateVersion: 0, CancellationToken.None);
        return new RaftResponse(new TermNumber(result.Term), result.Value);
    }

    public async Task<RaftResponse> Handle(RaftRequest.Append request)
    {
        var entries = new LogEntryProducer<LibraryEntry>(new LibraryBatch(new LogSlice(null, request.Entries), isPartial: false));
        var result = await AppendEntriesAsync(
            Peer.IdOf(request.From),
            request.Term.Value,
            entries,
            request.PreviousIndex.Value,
            request.PreviousTerm.Value,
            request.CommitIndex.Value,
            stateVersion: 0,
            CancellationToken.None);
        return ResponseOf(result.Term, result.Value.Result);
    }

    public async Task<RaftResponse> Handle(RaftRequest.Snapshot request)
    {
        var result = await InstallSnapshotAsync(
            Peer.IdOf(request.From),
            request.Term.Value,
            LibraryEntry.Of(request.Base),
            request.Base.Index.Value,
            stateVersion: 0,
            CancellationToken.None);
        return ResponseOf(result.Term, result.Value);
    }

    private static RaftResponse ResponseOf(long term, HeartbeatResult result) =>
        new(new TermNumber(term), result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm);

    // The library votes only for members of its own list. A lagging voter does not know a new one, which may be the only member that can be elected.
    private ClusterMemberId AnyKnownMember() => Members.FirstOrDefault()?.Id ?? default;

    // The library's followers reject candidates until their own random timeout has passed, so a failover would take the longest of them. The vote promise,
    // which the caller has checked, replaces that rule. A leader keeps it.
    private void ForgetLeader()
    {
        if (LeadershipToken.IsCancellationRequested)
        {
            LibraryTimers<Peer>.LastLeaderContact(this) = LibraryTimers<Peer>.Never;
        }
    }

    private Peer NewPeer(ulong member) => new(this, _log, member, _options, member == _options.MemberId ? null : NewLink(member));

    // After a round that only searches for the end of the followers' logs, the library would wait for a heartbeat interval.
    private async Task CommitFirstEntry()
    {
        try
        {
            for (var round = 0; round < 4 && LeadershipToken.IsCancellationRequested; round++)
            {
                await ForceReplicationAsync(LifecycleToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException || IsEndOfTerm(exception))
        {
            // The term is over.
        }
    }

    // A new cluster has no leader whose timeout it must wait for. Each attempt aborts the previous one, so the pauses grow until the ordinary timer takes over.
    private async Task CampaignAsFounder()
    {
        try
        {
            for (var pause = _options.Times.HeartbeatInterval; pause < _options.Times.ElectionTimeout / 2; pause *= 1.25)
            {
                var term = _log.Term;
                await Task.Delay(pause * (1 + (2 * Random.Shared.NextDouble())), LifecycleToken);
                if (_log.LastIndex > 1)
                {
                    return;
                }

                if (_log.Term == term && MayCampaign)
                {
                    await CampaignNow();
                }
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    // In the background, because the library commits a follower's entries under the lock that a change of its member list needs.
    private async Task FollowVoters()
    {
        try
        {
            for (var changed = _log.NextVoterChange; ; changed = _log.NextVoterChange)
            {
                await (HasCurrentVoters ? changed.WaitAsync(LifecycleToken) : ApplyVoters(LifecycleToken));
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private async Task ApplyVoters(CancellationToken cancellationToken)
    {
        VoterSet voters;
        await using (var change = await ChangeConfigurationAsync(cancellationToken))
        {
            voters = _log.Voters;
            var known = change.Members.Values.ToList();
            known.Where(peer => !voters.Ids.Contains(peer.MemberId)).ToList().ForEach(change.MarkAsRemoved);
            voters.Ids.Except(known.Select(static peer => peer.MemberId)).Select(NewPeer).ToList().ForEach(change.MarkAsAdded);
        }

        _appliedVoters = voters;
        _votersApplied.Notify();
    }

    private sealed class Settings(RaftOptions options) : IClusterMemberConfiguration
    {
        // In election timeouts. The first campaign starts just after the other voters' promises have ended.
        private const double EarliestCampaign = 1.05;
        private const double CampaignSpread = 0.5;

        private double Earliest =>
            options.Times.ElectionTimeout.TotalMilliseconds * (EarliestCampaign + (options.HasLowElectionPriority ? CampaignSpread : 0));

        // A term sends its own heartbeats, which renew its lease. With the same interval, the library would send a second one after each.
        public double HeartbeatThreshold => 1.6 * options.Times.HeartbeatInterval.TotalMilliseconds / Earliest;

        public ElectionTimeout ElectionTimeout => new()
        {
            LowerValue = (int)Earliest,
            UpperValue = (int)(Earliest + (CampaignSpread * options.Times.ElectionTimeout.TotalMilliseconds)),
        };

        // The rounds that may wait for one member. The library counts a member with more as unavailable.
        public int MaxReplicationLag => 256;

        public bool Standby => false;

        public bool IsLeaderLeaseEnabled => false;
    }
}
