using Granary.Log;
using Granary.Mvcc;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft;

/// <summary>Connects a member's replica to its Raft node: it applies the published entries, and takes over when the node is elected.</summary>
internal sealed partial class RaftLogEngine(
    RaftOptions options,
    RaftLog log,
    ClusterView view,
    PublishedIndex published,
    LeaderContact contact,
    EngineLifetime lifetime,
    RaftLeader raftLeader,
    ReplicaFetcher fetcher,
    LogAdmission admission,
    WitnessLogs witnesses,
    Replica replica,
    Follower follower,
    KnownLeader known,
    ILogger logger) : ILogEngine
{
    private readonly EntryReplay _replay = new(log, follower);
    private readonly LastSeen _notified = new();
    private volatile bool _isLearner;
    private bool _isFollowing;

    public bool IsLearner => _isLearner;

    public IRecordRelay? Relay => null;

    public void Start(Candidate candidate)
    {
        _isLearner = view.Known.Find(options.MemberId)?.IsLearner is true;
        admission.IsJoining = false;
    }

    /// <summary>Applies what is published now, before the role loop starts.</summary>
    public void CatchUp(CancellationToken cancellationToken)
    {
        for (var through = published.ApplicableIndex; _replay.Index < through && _replay.Step(through) is null;)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        admission.IsJoining = true;
    }

    public ILeaderTerm FollowUntilElected(CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            lifetime.ThrowIfFailed();
            if (fetcher.HasCopy)
            {
                raftLeader.LastReady.Forget();
                fetcher.Load(follower, cancellationToken);
            }

            var won = raftLeader.Won;
            var through = published.ApplicableIndex;
            if (_replay.Index < through && _replay.Step(through) is { } needed)
            {
                fetcher.Require(needed, contact.Leader.MemberId);
                raftLeader.LastReady.Forget();
                published.Wait(options.Times.HeartbeatInterval, cancellationToken);
                continue;
            }

            raftLeader.LastReady.Mark();
            if (won is not null && _replay.Index >= won.StartIndex && won.TryClaim())
            {
                _isFollowing = false;
                Log.Leads(logger, won.Term.Number.Value);
                return new ServedTerm(won, raftLeader, lifetime, termEnded =>
                    new RaftRecordLog(
                        won.Term, published, witnesses, new RecordIndex(replica.State.AppliedIndex), log.MaxPayloadBytes, termEnded));
            }

            TrackLeader();
            if (_replay.Index >= through && !follower.CleanUp())
            {
                // Each heartbeat ends the wait, so while they arrive the timeout need not.
                published.Wait(options.Times.HeartbeatInterval * (_isFollowing ? 1.6 : 1), cancellationToken);
            }
        }
    }

    /// <summary>Called for each request from a leader, on the thread that handles it. A busy replica must not make the leader seem dead.</summary>
    public void OnHeartbeat(TermNumber term)
    {
        if (known.Leader is { IsLocal: false, TermEnded.IsCancellationRequested: false } leader && leader.Term == term.Value)
        {
            known.RecordHeartbeat();
        }
    }

    public void Dispose() => raftLeader.StopServing();

    // The record that starts a term names its leader. That member has published its silo before.
    private void TrackLeader()
    {
        var state = replica.State;
        var sender = contact.Leader;
        var isCurrent = state.Term == sender.Term.Value && sender.Term == log.Term && !sender.HasResigned;
        if (_isFollowing && (!isCurrent || known.Leader.Term != state.Term))
        {
            _isFollowing = false;
            known.End();
        }

        if (!_isFollowing && isCurrent && view.Known.Find(state.MemberId) is { } leader)
        {
            _isFollowing = true;
            known.Begin(state.Term, state.LeaderId, leader.Id, leader.Silo, isLocal: false);
            if (contact.LastRequest.IsWithin(options.Times.HeartbeatInterval))
            {
                known.RecordHeartbeat();
            }

            _notified.Forget();
            Log.Follows(logger, leader.Process, state.Term);
        }

        if (!_notified.IsWithin(options.Times.HeartbeatInterval / 4))
        {
            _notified.Mark();
            _isLearner = view.Known.Find(options.MemberId)?.IsLearner is true;
            known.NotifyChanged();
        }
    }

    private sealed class ServedTerm(
        WonTerm won, RaftLeader raftLeader, EngineLifetime lifetime, Func<CancellationToken, IRecordLog> openLog)
        : ILeaderTerm
    {
        private readonly CancellationTokenSource _termEnded = CancellationTokenSource.CreateLinkedTokenSource(
            won.Term.TermEnded, lifetime.Ended);
        private bool _isDisposed;

        public long Number => won.Term.Number.Value;

        public ulong LeaderId { get; } = RandomId.New();

        public bool IsDeposed => _termEnded.IsCancellationRequested && LostReason is null;

        public string? LostReason => lifetime.Failure;

        public ulong Successor { get; set; }

        public Task<ulong> PreferredSuccessor => won.PreferredSuccessor;

        public void CatchUp(CancellationToken cancellationToken)
        {
            // A term is claimed only after its predecessors' records are applied.
        }

        public IRecordLog OpenLog() => openLog(_termEnded.Token);

        public void CancelAppendsAfter(TimeSpan time) => _termEnded.CancelAfter(time);

        public bool TryHandOver()
        {
            raftLeader.HandOver(won).GetAwaiter().GetResult();
            return _termEnded.IsCancellationRequested;
        }

        // The source is only canceled, because the role loop may still call CancelAppendsAfter.
        public void Dispose()
        {
            if (!Interlocked.Exchange(ref _isDisposed, true))
            {
                _termEnded.Cancel();
                raftLeader.Release(won, Successor).GetAwaiter().GetResult();
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(20, LogLevel.Information, "This member is the leader in term {Term}.")]
        public static partial void Leads(ILogger logger, long term);

        [LoggerMessage(21, LogLevel.Information, "Following leader {Holder} in term {Term}.")]
        public static partial void Follows(ILogger logger, string holder, long term);
    }
}
