using Granary.Mvcc.Errors;
using Granary.Raft.Tests.Simulation;
using Granary.Replication;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

/// <summary>Scripted scenarios in which a cluster must remain available.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class ClusterTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_sole_voter_starts_a_new_term_after_each_start()
    {
        await using var cluster = new SimulatedCluster(1);
        var terms = new List<TermNumber>();
        for (var start = 0; start < 3; start++)
        {
            await cluster.Start(1);
            var (leader, index) = await cluster.Write();
            terms.Add(leader.Log.TermAt(index)!.Value);
            await cluster.Crash(1);
        }

        Assert.Equal([2, 3, 4], terms);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_cluster_grows_from_one_member_and_outlives_its_founder()
    {
        await using var cluster = new SimulatedCluster(voters: 1, spares: 2);
        await cluster.StartAll();
        await Change(cluster, term => term.AddVoter(2, Cancellation));
        await Change(cluster, term => term.AddVoter(3, Cancellation));
        await Change(cluster, term => term.RemoveVoter(1, Cancellation));
        await cluster.Converge();
        await cluster.Crash(1);
        Assert.Equal([2UL, 3UL], (await cluster.Converge()).Log.Voters.Ids);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_third_voter_protects_against_the_loss_of_the_leader_before_its_next_heartbeat()
    {
        await using var cluster = new SimulatedCluster(voters: 2, spares: 1)
        {
            Times = new() { ElectionTimeout = TimeSpan.FromSeconds(2), HeartbeatInterval = TimeSpan.FromMilliseconds(400) },
        };
        await cluster.StartAll();
        await cluster.Write();

        await Change(cluster, term => term.AddVoter(3, Cancellation));
        var leader = cluster.Leader!;
        cluster.Isolate(leader.Id);
        await cluster.Crash(leader.Id);

        Assert.Contains(cluster.Running, static follower => follower.Log.Voters.Ids.Contains(3UL));
        await cluster.Write();
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task The_last_voter_stays_and_a_member_that_is_down_is_not_added()
    {
        await using var cluster = new SimulatedCluster(voters: 1, spares: 1);
        await cluster.Start(1);
        var term = (await cluster.Write()).Leader.Term!;
        Assert.Equal(
            EtcdError.NotEnoughStartedMembers, (await Assert.ThrowsAsync<EtcdException>(() => term.RemoveVoter(1, Cancellation))).Error);
        Assert.Equal(EtcdError.LearnerNotReady, (await Assert.ThrowsAsync<EtcdException>(() => term.AddVoter(2, Cancellation))).Error);
        Assert.Equal([1UL], (await cluster.Converge()).Log.Voters.Ids);
    }

    [Fact]
    public async Task A_follower_that_missed_trimmed_entries_continues_from_a_snapshot()
    {
        await using var cluster = new SimulatedCluster(3);
        await cluster.StartAll();
        await cluster.Converge();
        await cluster.Crash(3);
        await cluster.Write();
        await cluster.Converge();
        await Task.WhenAll(cluster.Running.Select(static process => process.Checkpoint()));

        // The leader may still be retrying a request that it read before it trimmed its log.
        var trimmed = cluster.Running.Min(static process => process.Log.Base.Index);
        cluster.Network.BeforeDelivery = (to, request) =>
            to == 3 && request is RaftRequest.Append { Entries.Count: > 0 } append && append.PreviousIndex < trimmed
                ? throw new IOException("reset")
                : Task.CompletedTask;
        await cluster.Start(3);
        var (_, index) = await cluster.Write();
        await cluster.Until("the follower's log has the new entry", () => cluster.ProcessOf(3)!.Log.CommitIndex >= index);
        Assert.True(cluster.Snapshots > 0);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Theory]
    [InlineData(1_000_000, false)]
    [InlineData(100, true)]
    public async Task A_follower_needs_a_snapshot_only_if_the_retained_entries_do_not_reach_it(int retainedBytes, bool needsSnapshot)
    {
        await using var cluster = new SimulatedCluster(3)
        {
            Publishes = true,
            RetainedBytes = retainedBytes,
            MaxBatchBytes = 4 * SimulatedCluster.PayloadBytes,
        };
        await cluster.StartAll();
        await cluster.Converge();
        await cluster.Crash(3);
        for (var i = 0; i < 30; i++)
        {
            await cluster.Write();
        }

        await cluster.Converge();
        await Task.WhenAll(cluster.Running.Select(static process => process.Checkpoint()));
        Assert.All(cluster.Running, static process => Assert.True(process.Log.Base.Index > 20));

        await cluster.Start(3);
        var (_, index) = await cluster.Write();
        await cluster.Until("the follower's log has the new entry", () => cluster.ProcessOf(3)!.Log.CommitIndex >= index);
        Assert.Equal(needsSnapshot, cluster.Snapshots > 0);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_snapshot_that_a_follower_already_has_is_acknowledged()
    {
        await using var cluster = new SimulatedCluster(3);
        await cluster.Start(1);
        Assert.True((await cluster.Network.Deliver(1, new RaftRequest.Snapshot(From: 2, Term: 2, cluster.ProcessOf(1)!.Log.Base))).IsAccepted);
    }

    [Fact]
    public async Task A_follower_whose_log_has_the_base_fetches_no_snapshot()
    {
        await using var cluster = new SimulatedCluster(3);
        await Prepare(cluster, 1, log => log.Accept(2, [new RaftEntry(1, EntryKind.Data, default), new RaftEntry(1, EntryKind.Data, default)]));
        await cluster.Start(1);
        var log = cluster.ProcessOf(1)!.Log;
        Assert.True((await cluster.Network.Deliver(1, new RaftRequest.Snapshot(From: 2, Term: 2, log.Base with { Index = 3 }))).IsAccepted);
        Assert.Equal((1, 3), (log.Base.Index, log.CommitIndex));
    }

    // The election timeout exceeds the time for which the test waits.
    [Fact]
    public async Task A_leader_that_resigns_is_succeeded_without_the_election_timeout()
    {
        await using var cluster = new SimulatedCluster(5) { Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10) } };
        await cluster.StartAllAndElect(1);
        await cluster.Converge();
        cluster.Network.BeforeDelivery = static (_, _) => Task.CompletedTask;
        for (var transfers = 0; transfers < 3; transfers++)
        {
            var (leader, _) = await cluster.Write();
            var successor = (leader.Id % 5) + 1;
            await leader.Term!.Resign(successor);
            Assert.Equal(successor, (await cluster.Write()).Leader.Id);
        }

        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_slow_follower_receives_the_rounds_that_it_missed_in_few_requests()
    {
        await using var cluster = new SimulatedCluster(3)
        {
            Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10), HeartbeatInterval = TimeSpan.FromMilliseconds(500) },
        };
        await cluster.StartAllAndElect(1);
        var leader = await cluster.Converge();
        var (slow, requests) = ((leader.Id % 3) + 1, 0);
        var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Network.BeforeDelivery = (to, request) =>
            to == slow && request is RaftRequest.Append { Entries.Count: > 0 } && Interlocked.Increment(ref requests) > 0 ? released.Task : Task.CompletedTask;
        for (var writes = 0; writes < 50; writes++)
        {
            await cluster.Write();
        }

        released.SetResult();
        await cluster.Converge();
        Assert.InRange(requests, 2, 5);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_voter_that_does_not_know_a_new_voter_votes_for_it()
    {
        await using var cluster = new SimulatedCluster(voters: 3, spares: 1);
        await cluster.Start(1);
        await cluster.Until("the vote is granted", async () => (await cluster.Network.Deliver(1, new RaftRequest.Vote(From: 4, Term: 2, LastIndex: 9, LastTerm: 1))).IsAccepted);
        await cluster.Crash(1);
        await cluster.Start(1);
        Assert.Equal((2, 4UL), (cluster.ProcessOf(1)!.Log.Term, cluster.ProcessOf(1)!.Log.VotedFor));
    }

    [Fact]
    public async Task A_member_that_never_responds_does_not_prevent_an_election()
    {
        await using var cluster = new SimulatedCluster(3);
        cluster.Isolate(3);
        await cluster.StartAll();
        Assert.NotEqual(3UL, (await cluster.Write()).Leader.Id);
    }

    [Fact]
    public async Task The_member_with_the_longest_log_is_elected_although_another_has_a_higher_term()
    {
        await using var cluster = new SimulatedCluster(3);
        await Prepare(cluster, 1, log => log.Accept(2, [new RaftEntry(1, EntryKind.Data, default)]));
        await Prepare(cluster, 2, log => log.SaveVote(5, candidate: 2));
        await Task.WhenAll(cluster.Start(1), cluster.Start(2));
        Assert.Equal(1, (await cluster.Write()).Leader.Log.TermAt(2));
    }

    [Fact]
    public async Task A_member_learns_from_a_removed_leader_that_the_removal_is_committed()
    {
        await using var cluster = new SimulatedCluster(2);
        var removal = new RaftEntry(1, EntryKind.Voters, new VoterSet([1]).Encode());
        await Prepare(cluster, 1, log => log.Accept(2, [removal]));
        await Prepare(cluster, 2, async log =>
        {
            await log.Accept(2, [removal, new RaftEntry(1, EntryKind.Data, default)]);
            await log.Commit(2, Cancellation);
            await log.TrimDurably(cluster[2].CheckpointIndex = 2);
        });
        await cluster.StartAll();
        Assert.Equal([1UL], (await cluster.Write()).Leader.Log.Voters.Ids);
    }

    [Fact]
    public async Task A_new_voter_with_the_longest_log_learns_from_a_candidate_that_it_is_a_voter()
    {
        await using var cluster = new SimulatedCluster(voters: 1, spares: 1);
        var addition = new RaftEntry(1, EntryKind.Voters, new VoterSet([1, 2]).Encode());
        using (var log = new RaftLog(cluster[1].Disk.Open))
        {
            await log.Bootstrap(new VoterSet([1]), term: 1);
            await log.Accept(2, [addition]);
            await log.Commit(2, Cancellation);
        }

        using (var log = new RaftLog(cluster[2].Disk.Open))
        {
            await log.Bootstrap(new VoterSet([1]), term: 1);
            await log.Accept(2, [addition, new RaftEntry(1, EntryKind.Data, default)]);
        }

        cluster[1].CheckpointIndex = cluster[2].CheckpointIndex = 1;
        await cluster.StartAll();
        Assert.Equal(1, (await cluster.Write()).Leader.Log.TermAt(3));
    }

    [Fact]
    public async Task A_removal_is_still_in_force_after_a_restart_without_the_removed_member()
    {
        await using var cluster = new SimulatedCluster(2);
        await cluster.StartAll();
        MemberProcess? remaining = null;
        await Change(
            cluster,
            _ => (remaining = cluster.Leader)?.Term?.RemoveVoter(3 - remaining.Id, Cancellation)
                ?? throw new EtcdException(EtcdError.LeaderChanged));
        await Task.WhenAll(cluster.Crash(1), cluster.Crash(2));
        await cluster.Start(remaining!.Id);
        Assert.Equal([remaining.Id], (await cluster.Write()).Leader.Log.Voters.Ids);
    }

    [Fact]
    public async Task An_entry_that_is_too_large_for_the_journal_is_rejected_and_writes_continue()
    {
        await using var cluster = new SimulatedCluster(1);
        await cluster.StartAll();
        var term = (await cluster.Write()).Leader.Term!;
        Assert.Equal(
            EtcdError.RequestTooLarge,
            (await Assert.ThrowsAsync<EtcdException>(() => term.Propose(new byte[1 << 16], Cancellation))).Error);
        Assert.Equal(await term.Propose("a"u8.ToArray(), Cancellation) + 1, await term.Propose("b"u8.ToArray(), Cancellation));
    }

    // Changes the log of a founder that is down.
    private static async Task Prepare(SimulatedCluster cluster, ulong id, Func<RaftLog, Task> change)
    {
        await cluster.Start(id);
        await cluster.Crash(id);
        using var log = new RaftLog(cluster[id].Disk.Open);
        await change(log);
    }

    private static Task Change(SimulatedCluster cluster, Func<RaftTerm, Task> change) => cluster.Until(
        "the voter change succeeds",
        async () => cluster.Leader?.Term is { } term && await Record.ExceptionAsync(() => change(term)) switch
        {
            null => true,
            EtcdException => false,
            var unexpected => throw unexpected,
        });
}
