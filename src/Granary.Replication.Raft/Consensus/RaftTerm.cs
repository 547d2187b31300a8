using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus.DotNext;
using Granary.Replication.Raft.Log;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Consensus;

/// <summary>One term in which this member is the leader. Every method fails with <see cref="EtcdException"/> once the term is over.</summary>
public sealed class RaftTerm
{
    private readonly LibraryCluster _cluster;
    private readonly RaftLog _log;
    private readonly RaftOptions _options;
    private readonly LeaderLease _lease;
    private readonly LeaderConfirmation _confirmation;
    private readonly ReplicationPipeline _pipeline;

    internal RaftTerm(LibraryCluster cluster, RaftLog log, RaftOptions options, TermNumber number, CancellationToken termEnded)
    {
        _cluster = cluster;
        _log = log;
        _options = options;
        Number = number;
        TermEnded = termEnded;
        _lease = new LeaderLease(options.Times.ElectionTimeout, options.Clock, termEnded);
        _confirmation = new LeaderConfirmation(
            new QuorumCheck(log, options, number, cluster.NewPingLink).Run, _lease, options.Times, termEnded);
        _pipeline = new ReplicationPipeline(cluster, log, options, number, termEnded);
        Ended = Task.Run(RenewLease, CancellationToken.None);
    }

    public TermNumber Number { get; }

    /// <summary>Canceled when this member learns that it is no longer the leader.</summary>
    public CancellationToken TermEnded { get; }

    /// <summary>Whether no other member can be the leader now.</summary>
    public bool HasLease => _lease.Holds;

    /// <summary>Whether a majority of the voters have responded within the election timeout.</summary>
    /// <remarks>The lease counts from the start of a round. Slow flushes make it lapse while the leader keeps committing.</remarks>
    public bool HasQuorum => HasLease || (!TermEnded.IsCancellationRequested && IsMajorityActive());

    /// <summary>The time between calls of <see cref="ProposePipelined"/>; null while the voters are too near for it to pay.</summary>
    public TimeSpan? PipelineInterval => _pipeline.Interval;

    internal Task Ended { get; }

    /// <summary>Returns once this member is confirmed to have been the leader at some point after the call started, so that a local read is linearizable.</summary>
    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        _log.Safeguards.HasFlag(Safeguards.LeaderLease) || TermEnded.IsCancellationRequested
            ? _confirmation.Wait(cancellationToken)
            : default;

    /// <summary>Appends an entry, and returns its index once a majority of the voters have it on disk.</summary>
    /// <exception cref="EtcdException">The entry is too large, or the term is over. If the outcome is unknown, a later leader may still commit the entry.</exception>
    public Task<RaftIndex> Propose(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken) =>
        _cluster.Propose(new RaftEntry(Number, EntryKind.Data, payload), cancellationToken);

    /// <summary>
    /// Appends entries before it returns, and sends them without waiting for earlier ones. The result is the last index, once committed.
    /// </summary>
    /// <exception cref="EtcdException">As for <see cref="Propose"/>.</exception>
    public Task<RaftIndex> ProposePipelined(IEnumerable<byte[]> payloads, CancellationToken cancellationToken) =>
        _pipeline.Propose(payloads, cancellationToken);

    /// <summary>Completes when the entries that have been proposed so far are on this member's disk.</summary>
    internal Task WhenFlushed() => _log.Flush();

    /// <summary>The index up to which the log is no longer read for a member. The library's rounds lag behind the pipeline.</summary>
    internal RaftIndex TrimmableIndex(ulong member) =>
        PipelineInterval is not null && _cluster.Members.FirstOrDefault(peer => peer.MemberId == member) is { } voter
            ? RaftIndex.Min(MatchOf(member), voter.RoundEnd)
            : MatchOf(member);

    /// <summary>Makes a running member a voter, after it has caught up with the log. It does nothing if the member already is one.</summary>
    /// <exception cref="EtcdException">The member has not caught up, or the term is over and the outcome is unknown.</exception>
    public Task AddVoter(ulong member, CancellationToken cancellationToken) => ChangeVoters(
        async token => EtcdException.ThrowIf(_log.Voters.Ids.Contains(member) || await _cluster.AddVoter(member, token) ? null : EtcdError.LearnerNotReady),
        cancellationToken);

    /// <summary>Removes a voter, which may be this member. It does nothing if the member is not one.</summary>
    /// <exception cref="EtcdException">It is the last voter, or the term is over and the outcome is unknown.</exception>
    public Task RemoveVoter(ulong member, CancellationToken cancellationToken) => ChangeVoters(
        token => _log.Voters.Ids.SetEquals([member]) ? throw new EtcdException(EtcdError.NotEnoughStartedMembers) : _cluster.RemoveVoter(member, token),
        cancellationToken);

    /// <summary>The last entry that another member has acknowledged in this term; 0 for none.</summary>
    public RaftIndex MatchOf(ulong member) => _cluster.Progress.MatchOf(member, Number);

    /// <summary>Whether another member has responded within the election timeout.</summary>
    public bool IsActive(ulong member) => _cluster.Progress.HasResponded(member, _options.Times.ElectionTimeout);

    /// <summary>Unlike <see cref="IsActive"/>, this is false as soon as a request has failed.</summary>
    internal bool IsResponding(ulong member) => IsActive(member) && !_cluster.Progress.HasFailed(member);

    /// <summary>Whether another member has the committed entries. Under load it never has all, so it may lag by one request.</summary>
    public bool IsCaughtUp(ulong member)
    {
        var match = MatchOf(member);
        if (match == 0 || !IsActive(member))
        {
            return false;
        }

        var commit = _log.CommitIndex;
        var nextRequest = _log.Read(match + 1, commit, _options.MaxBatchBytes);
        return match + nextRequest.Entries.Count >= commit;
    }

    /// <summary>Returns a sender of the committed entries for a member that is not a voter.</summary>
    public LearnerFeed FeedOf(ulong member) => new(_cluster.NewLink(member), _log, _options, Number);

    /// <summary>
    /// Steps down, so that another voter is elected without the election timeout. The caller has stopped proposing. If the successor cannot be brought up to
    /// date or notified, an ordinary election follows.
    /// </summary>
    public async Task Resign(ulong successor)
    {
        await UpdateSuccessor(successor);
        if (TermEnded.IsCancellationRequested)
        {
            return;
        }

        _cluster.DeferToSuccessor(Number);
        await _cluster.Resign();
        if (TermEnded.IsCancellationRequested)
        {
            // The successor is last, because it needs the votes that the others' promises withhold.
            await Task.WhenAll(_log.Voters.Ids.Where(id => id != _options.MemberId && id != successor && IsActive(id)).Select(Notify));
            await Notify(successor);
        }

        async Task Notify(ulong member) => await ((Task)_cluster.NewLink(member).Send(new RaftRequest.Resigned(_options.MemberId, Number, successor), CancellationToken.None))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private bool IsMajorityActive()
    {
        var voters = _log.Voters.Ids;
        return voters.Count(id => id == _options.MemberId || IsActive(id)) > voters.Count / 2;
    }

    private async Task UpdateSuccessor(ulong successor)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(TermEnded);
        deadline.CancelAfter(_options.Times.ElectionTimeout);
        try
        {
            while (MatchOf(successor) < _log.LastIndex)
            {
                await _cluster.ForceReplicationAsync(deadline.Token);
                await Task.Delay(TimeSpan.FromMilliseconds(1), deadline.Token);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException || LibraryCluster.IsEndOfTerm(exception))
        {
            // The successor is too slow, or the term is over.
        }
    }

    private async Task ChangeVoters(Func<CancellationToken, Task> change, CancellationToken cancellationToken)
    {
        EtcdException.ThrowIf(TermEnded.IsCancellationRequested ? EtcdError.LeaderChanged : null);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, TermEnded);
        try
        {
            await _cluster.WithSettledVoters(change, either.Token);
        }
        catch (Exception exception) when (LibraryCluster.IsEndOfTerm(exception)
            || (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }

        await AnnounceCommit(either.Token);
    }

    // Followers count the old voters until they learn of the commit. If the leader failed before that, they could lack a majority.
    private async Task AnnounceCommit(CancellationToken cancellationToken)
    {
        try
        {
            await _cluster.ForceReplicationAsync(cancellationToken);
        }
        catch (Exception exception) when (exception is OperationCanceledException || LibraryCluster.IsEndOfTerm(exception))
        {
            // The change is committed, and may itself have ended the term.
        }
    }

    // The library's own lease is a timer, which stands still while the process does. This one is measured on a clock, from before the heartbeats were sent.
    private async Task RenewLease()
    {
        try
        {
            while (true)
            {
                var sentAt = _options.Clock.GetTimestamp();
                var voters = _log.Voters;
                await _cluster.ForceReplicationAsync(TermEnded);
                TermEnded.ThrowIfCancellationRequested();
                _lease.Extend(sentAt,
                    voters.Ids.Union(_log.Voters.Ids).Select(_options.ElectionTimeoutOf).Append(_options.Times.ElectionTimeout).Min());
                _pipeline.UpdateInterval();
                await Task.Delay(_options.Times.HeartbeatInterval, CoarseClock.Instance, TermEnded);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException || LibraryCluster.IsEndOfTerm(exception))
        {
            // The term is over.
        }
    }
}
