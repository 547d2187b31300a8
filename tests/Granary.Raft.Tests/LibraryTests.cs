using System.Reflection;
using System.Threading.Channels;
using DotNext.Net.Cluster.Consensus.Raft;
using Granary.Mvcc.Errors;
using Granary.Raft.Tests.Simulation;
using Granary.Replication;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Consensus.DotNext;
using Granary.Replication.Raft.Log;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Raft.Tests;

/// <summary>The behavior of DotNext that the workarounds rely on. The node is member 1 of two voters, and the test is member 2.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class LibraryTests : IAsyncLifetime, IRaftTransport
{
    // No timer of the library fires within a test.
    private static readonly ClusterTimes Slow =
        new() { ElectionTimeout = TimeSpan.FromHours(1), HeartbeatInterval = TimeSpan.FromMinutes(10) };
    private static readonly RaftRequest.Append Heartbeat = new(From: 2, Term: 2, PreviousIndex: 1, PreviousTerm: 1, [], CommitIndex: 1);

    private readonly CancellationTokenSource _deadline = new(Generous);
    private readonly Channel<HeldAppend> _appends = Channel.CreateUnbounded<HeldAppend>();
    private readonly SimulatedCluster _disks = new(2);
    private readonly RaftLog _log;
    private readonly LibraryCluster _node;

    public LibraryTests()
    {
        var options = new RaftOptions(1, Slow);
        var promise = new VotePromise(TimeSpan.Zero, options.Clock);
        _log = new RaftLog(_disks[1].Disk.Open);
        _node = new LibraryCluster(LibraryState.Create(_log, options), _log, options, this, promise, NullLogger.Instance);
    }

    private CancellationToken Cancellation => _deadline.Token;

    public async ValueTask InitializeAsync()
    {
        await _log.Bootstrap(new VoterSet([1, 2]), term: 1);
        await _node.Start(isNew: false, Cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        await _node.Stop();
        _log.Dispose();
        await _disks.DisposeAsync();
        _deadline.Dispose();
    }

    [Fact]
    public void Only_the_DotNext_folder_names_the_library()
    {
        var project = new DirectoryInfo(Path.Combine(Repository.Root, "src", "Granary.Replication.Raft"));
        var users = project.EnumerateFiles("*.cs", SearchOption.AllDirectories)
            .Where(static file => File.ReadAllText(file.FullName).Contains("DotNext.", StringComparison.Ordinal));
        Assert.Equal(["DotNext"], users.Select(static file => file.Directory!.Name).Distinct());
    }

    [Fact]
    public void The_library_reaches_none_of_its_own_log_through_the_state()
    {
        var inherited = typeof(IPersistentState).GetInterfaces().Append(typeof(IPersistentState))
            .SelectMany(static face => typeof(LibraryState).GetInterfaceMap(face).TargetMethods)
            .Where(static method => method.DeclaringType != typeof(LibraryState) && !method.DeclaringType!.IsInterface)
            .Select(static method => method.Name[(method.Name.LastIndexOf('.') + 1)..]);

        // This property cannot be implemented outside the library. It stays null, which the library accepts.
        Assert.Equal(["get_ConfigurationStorage", "set_ConfigurationStorage"], inherited.Order());
    }

    [Fact]
    public async Task The_private_timeout_field_starts_a_campaign()
    {
        var usual = _node.ElectionTimeout;
        Assert.Equal(usual.TotalMilliseconds, LibraryTimers<Peer>.ElectionTimeout(_node));
        await Elect();
        Assert.Equal(usual, _node.ElectionTimeout);
    }

    [Fact]
    public async Task A_pre_vote_waits_until_the_short_timeout_has_ended()
    {
        // A member's own pre-vote needs no request, so it would complete synchronously.
        var self = _node.Members.Single(static peer => peer.MemberId == 1);
        var preVote = Task.CompletedTask;
        await _node.WithShortTimeout(() =>
        {
            preVote = self.PreVoteAsync(term: 1, lastLogIndex: 1, lastLogTerm: 1, Cancellation);
            Assert.False(preVote.IsCompleted);
            return Task.CompletedTask;
        });
        await preVote;
    }

    [Fact]
    public async Task The_private_contact_field_ends_the_rejection_of_candidates()
    {
        await _node.Handle(Heartbeat);
        Assert.False(await VoteWithoutWorkarounds(candidate: 2));
        Assert.True((await _node.Handle(new RaftRequest.Vote(From: 2, Term: 3, LastIndex: 1, LastTerm: 1))).IsAccepted);
    }

    [Fact]
    public async Task An_unknown_candidate_gets_a_vote_only_under_a_known_ID()
    {
        Assert.False(await VoteWithoutWorkarounds(candidate: 9));
        Assert.True((await _node.Handle(new RaftRequest.Vote(From: 9, Term: 3, LastIndex: 1, LastTerm: 1))).IsAccepted);
        Assert.False((await _node.Handle(new RaftRequest.Vote(From: 8, Term: 3, LastIndex: 1, LastTerm: 1))).IsAccepted);
        Assert.Equal(9UL, _log.VotedFor);
    }

    [Fact]
    public async Task An_unsatisfiable_vote_request_only_raises_the_term()
    {
        ((LibraryState)_node.AuditTrail).Candidate = 2;
        await _node.LearnFromPreVote(term: 7, committed: (1, 1), Cancellation);
        Assert.Equal((7, 0UL), (_log.Term, _log.VotedFor));
    }

    [Fact]
    public async Task An_append_that_matches_nothing_counts_as_a_heartbeat()
    {
        Assert.False(
            (await _node.Handle(Heartbeat with { PreviousIndex = RaftIndex.MaxValue, PreviousTerm = 0, CommitIndex = 0 })).IsAccepted);
        Assert.Equal((2, 1, 2UL), (_log.Term, _log.LastIndex, _node.Leader?.MemberId));
    }

    [Fact]
    public async Task The_library_rejects_a_snapshot_or_an_append_before_the_base()
    {
        var (first, entry) = (_log.Base, new RaftEntry(2, EntryKind.Data, default));
        var append = Heartbeat with { Entries = [entry, entry], CommitIndex = 3 };
        Assert.True((await _node.Handle(append)).IsAccepted);
        _log.Trim(3);
        Assert.False((await _node.Handle(append)).IsAccepted);
        Assert.False((await _node.Handle(new RaftRequest.Snapshot(From: 2, Term: 2, first))).IsAccepted);
    }

    [Fact]
    public async Task The_library_reads_term_0_for_an_entry_that_was_cut()
    {
        var read = typeof(IPersistentState).Assembly.GetTypes()
            .SelectMany(static type => type.GetMethods(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic))
            .Single(static method => method.Name == "GetTermAsync");
        Assert.Equal(0, await (ValueTask<long>)read.Invoke(null, [_node.AuditTrail, _log.LastIndex.Value + 1, Cancellation])!);
    }

    [Fact]
    public async Task Leadership_starts_with_the_commit_of_the_first_entry()
    {
        await _node.CampaignNow();
        var first = await NextAppend();
        Assert.False(_node.TryGetLeadership(out _, out _));
        first.Accepted.SetResult();
        await _log.WaitForCommit(2, Cancellation);
        Assert.True(_node.TryGetLeadership(out var term, out _));
        Assert.Equal(2, term);
    }

    [Fact]
    public async Task A_forced_round_waits_for_requests_that_are_sent_after_it()
    {
        await Elect();
        var earlierRound = _node.ForceReplicationAsync(Cancellation).AsTask();
        var earlier = await NextAppend();
        var round = _node.ForceReplicationAsync(Cancellation).AsTask();
        earlier.Accepted.SetResult();
        await earlierRound;

        var later = await NextAppend();
        Assert.False(round.IsCompleted);
        later.Accepted.SetResult();
        await round;
    }

    [Fact]
    public async Task A_deposed_leader_cancels_its_requests_before_it_accepts_entries()
    {
        await Elect();
        var proposal = _node.Propose(new RaftEntry(2, EntryKind.Data, default), Cancellation);
        TermNumber? termWhenCanceled = null;
        using var registration = (await NextAppend()).Canceled.Register(() => termWhenCanceled = _log.TermAt(3));

        await _node.Handle(Heartbeat with { Term = 3, PreviousIndex = 2, PreviousTerm = 2, Entries = [new(3, EntryKind.Data, default)] });
        Assert.Equal((2, 3), (termWhenCanceled, _log.TermAt(3)));
        Assert.Equal(EtcdError.Timeout, (await Assert.ThrowsAsync<EtcdException>(() => proposal)).Error);
    }

    [Fact]
    public async Task The_end_of_a_term_fails_calls_with_a_known_exception()
    {
        await Elect();
        Assert.True(_node.TryGetLeadership(out var term, out var termEnded));
        await _node.Resign();
        Assert.True(termEnded.IsCancellationRequested);
        Assert.True(
            LibraryCluster.IsEndOfTerm(await Assert.ThrowsAnyAsync<Exception>(() => _node.ForceReplicationAsync(Cancellation).AsTask())));
        var rejection = await Assert.ThrowsAsync<EtcdException>(
            () => _node.Propose(new RaftEntry(term, EntryKind.Data, default), Cancellation));
        Assert.Equal(EtcdError.LeaderChanged, rejection.Error);
    }

    async Task<RaftResponse> IRaftTransport.Send(ulong member, RaftRequest request, CancellationToken cancellationToken)
    {
        if (request is RaftRequest.Append)
        {
            var held = new HeldAppend(new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), cancellationToken);
            _appends.Writer.TryWrite(held);
            await held.Accepted.Task;
        }

        return new RaftResponse(request.Term, IsAccepted: true);
    }

    private ValueTask<HeldAppend> NextAppend() => _appends.Reader.ReadAsync(Cancellation);

    private async Task Elect()
    {
        await _node.CampaignNow();
        (await NextAppend()).Accepted.SetResult();
        await _log.WaitForCommit(2, Cancellation);
    }

    private async Task<bool> VoteWithoutWorkarounds(ulong candidate)
    {
        var vote = typeof(RaftCluster<Peer>).GetMethod("VoteAsync", BindingFlags.Instance | BindingFlags.NonPublic)!;
        return (await (ValueTask<Result<bool>>)vote.Invoke(_node, [Peer.IdOf(candidate), 3L, 1L, 1L, 0, Cancellation])!).Value;
    }

    private sealed record HeldAppend(TaskCompletionSource Accepted, CancellationToken Canceled);
}
