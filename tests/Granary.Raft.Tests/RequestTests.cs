using System.Collections.Concurrent;
using DotNext.Net.Cluster.Consensus.Raft;
using Granary.Raft.Tests.Simulation;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Consensus.DotNext;
using Granary.Replication.Raft.Log;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Raft.Tests;

/// <summary>Which requests a member sends, and how their failures reach the library.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class RequestTests
{
    // No timer of the library fires within a test.
    private static readonly ClusterTimes Slow = new() { ElectionTimeout = TimeSpan.FromMinutes(10) };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Members_whose_pre_votes_have_thrown_still_elect_a_leader()
    {
        await using var cluster = new SimulatedCluster(3);
        var failed = new ConcurrentDictionary<ulong, bool>();
        cluster.Network.BeforeDelivery = (_, request) =>
            request is RaftRequest.PreVote && (failed.TryAdd(request.From, true) || failed.Count < 3) ? throw new InvalidDataException("a garbled response") : Task.CompletedTask;
        await cluster.StartAll();
        await cluster.Write();
        Assert.Equal(3, failed.Count);
    }

    [Fact]
    public async Task A_member_that_has_failed_receives_only_pings_until_it_responds()
    {
        var responding = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var transport = new Recorder(request => request is RaftRequest.Ping || responding.Task.IsCompleted ? responding.Task : throw new IOException("refused"));
        var link = new PeerLink(transport, self: 1, member: 2, Slow, new MemberProgress());
        var heartbeat = new RaftRequest.Append(From: 1, Term: 2, PreviousIndex: 1, PreviousTerm: 1, [], CommitIndex: 1);

        await Assert.ThrowsAsync<IOException>(() => link.Send(heartbeat, Cancellation));
        await Assert.ThrowsAsync<TimeoutException>(() => link.Send(heartbeat, Cancellation));
        Assert.Equal([typeof(RaftRequest.Append), typeof(RaftRequest.Ping)], transport.Sent.Select(static request => request.GetType()));

        responding.SetResult();
        await TestSupport.Eventually.Holds(
            "a request succeeds",
            async () => await Record.ExceptionAsync(() => link.Send(heartbeat, Cancellation)) is null,
            TimeSpan.FromSeconds(60),
            Cancellation);
    }

    [Fact]
    public async Task A_lagging_follower_catches_up_in_requests_of_limited_size()
    {
        await using var cluster = new SimulatedCluster(3) { MaxBatchBytes = 4 * SimulatedCluster.PayloadBytes };
        var sizes = new ConcurrentBag<int>();
        cluster.Network.BeforeDelivery = (to, request) =>
        {
            sizes.Add(to == 3 && request is RaftRequest.Append append ? append.Entries.Sum(static entry => entry.Payload.Length) : 0);
            return Task.CompletedTask;
        };
        await Task.WhenAll(cluster.Start(1), cluster.Start(2));
        for (var writes = 0; writes < 20; writes++)
        {
            await cluster.Write();
        }

        await cluster.Start(3);
        await cluster.Converge();
        Assert.Equal(cluster.MaxBatchBytes, sizes.Max());
    }

    [Fact]
    public async Task A_follower_commits_no_entry_after_the_last_one_of_the_request()
    {
        await using var cluster = new SimulatedCluster(3) { Times = Slow };
        using var log = new RaftLog(cluster[1].Disk.Open);
        await log.Bootstrap(new VoterSet([1, 2, 3]), term: 1);
        var transport = new Recorder(static _ => throw new IOException("refused"));
        await using var node = await RaftNode.Start(
            log, new RaftOptions(1, Slow), transport, snapshots: null!, NullLogger.Instance, Cancellation);
        var entry = new RaftEntry(2, EntryKind.Data, default);
        await node.Handle(new RaftRequest.Append(From: 2, Term: 2, PreviousIndex: 1, PreviousTerm: 1, [entry, entry], CommitIndex: 1));

        // The next leader has committed another entry at index 3, and its batch ends before that one.
        var batch = new RaftRequest.Append(From: 3, Term: 3, PreviousIndex: 1, PreviousTerm: 1, [entry], CommitIndex: 3);
        Assert.True((await node.Handle(batch)).IsAccepted);
        Assert.Equal(2, log.CommitIndex);

        Assert.True((await node.Handle(batch with { Entries = [] })).IsAccepted);
        Assert.Equal(2, log.CommitIndex);
    }

    [Fact]
    public async Task A_member_asks_for_votes_only_when_the_library_has_its_current_voters_and_the_round_is_not_canceled()
    {
        await using var disks = new SimulatedCluster(2);
        using var log = new RaftLog(disks[1].Disk.Open);
        await log.Bootstrap(new VoterSet([1, 2]), term: 1);
        var (options, transport) = (new RaftOptions(1, Slow), new Recorder(static _ => Task.CompletedTask));
        var promise = new VotePromise(Slow.ElectionTimeout, options.Clock);
        var node = new LibraryCluster(LibraryState.Create(log, options), log, options, transport, promise, NullLogger.Instance);
        using var voter = new Peer(node, log, 2, options, node.NewLink(2));

        // The library receives its voters when the node starts.
        await AssertDoesNotCampaign();
        await node.Start(isNew: false, Cancellation);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => voter.PreVoteAsync(1, 1, 1, new CancellationToken(canceled: true)));
        promise.Renew();
        await AssertDoesNotCampaign();
        promise.Release();

        // An append that waits for the disk holds the library's lock, so the library cannot adopt a change that is committed meanwhile.
        await node.Handle(new RaftRequest.Append(2, 2, 1, 1, [new(2, EntryKind.Voters, new VoterSet([1, 2, 3]).Encode())], CommitIndex: 1));
        disks[1].Disk.IsStalled = true;
        var appending = node.Handle(new RaftRequest.Append(2, 2, 2, 2, [new(2, EntryKind.Data, default)], CommitIndex: 1));
        try
        {
            await disks.Until("the append waits for the disk", () => log.LastIndex == 3);
            await log.Commit(2, Cancellation);
            Assert.Equal((3, 2), (log.Voters.Ids.Count, node.Members.Count));
            await AssertDoesNotCampaign();
        }
        finally
        {
            disks[1].Disk.IsStalled = false;
        }

        await appending;
        await disks.Until("it campaigns", async () => (await voter.PreVoteAsync(2, 3, 2, Cancellation)).Value == PreVoteResult.Accepted);
        Assert.True((await voter.VoteAsync(3, 3, 2, Cancellation)).Value);
        await node.Stop();

        async Task AssertDoesNotCampaign()
        {
            Assert.Equal(
                PreVoteResult.RejectedByFollower,
                (await voter.PreVoteAsync(log.Term.Value, log.LastIndex.Value, log.Term.Value, Cancellation)).Value);
            Assert.False((await voter.VoteAsync((log.Term + 1).Value, log.LastIndex.Value, log.Term.Value, Cancellation)).Value);
            Assert.Empty(transport.Sent);
        }
    }

    // Accepts each request when its task has completed.
    private sealed class Recorder(Func<RaftRequest, Task> handle) : IRaftTransport
    {
        public ConcurrentQueue<RaftRequest> Sent { get; } = new();

        public async Task<RaftResponse> Send(ulong to, RaftRequest request, CancellationToken cancellationToken)
        {
            Sent.Enqueue(request);
            await handle(request);
            return new RaftResponse(1, IsAccepted: true);
        }
    }
}
