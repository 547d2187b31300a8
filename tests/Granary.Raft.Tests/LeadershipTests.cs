using Granary.Raft.Tests.Simulation;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;

namespace Granary.Raft.Tests;

/// <summary>When a leader may serve reads, and what deposes it.</summary>
public sealed class LeadershipTests
{
    private static readonly ClusterTimes Times = new() { ElectionTimeout = TimeSpan.FromSeconds(3) };

    [Theory]
    [InlineData(false, true, false)]
    [InlineData(true, false, false)]
    [InlineData(true, true, true)]
    public async Task A_replaced_leader_serves_a_stale_read_only_by_a_lease_on_a_frozen_clock(bool byLease, bool freezes, bool isStale)
    {
        await using var cluster = new SimulatedCluster(3) { Times = Times with { ReadsByLease = byLease } };
        await cluster.StartAll();
        var old = await cluster.Converge();
        await cluster.Until("it has the lease", () => old.Term!.HasLease);
        if (freezes)
        {
            old.Clock.Freeze();
        }

        // Its replication waits for its disk, so it neither sends heartbeats nor steps down.
        cluster.Network.BeforeDelivery = (to, _) => to == old.Id ? throw new IOException("paused") : Task.CompletedTask;
        cluster[old.Id].Disk.IsStalled = true;
        _ = cluster.TryWrite(old, TestContext.Current.CancellationToken);
        await cluster.Until(
            "another leader commits", async () => cluster.Leader is { } next && next != old && await cluster.TryWrite(next) is not null);

        using var bound = new CancellationTokenSource(Times.ElectionTimeout / 3);
        Assert.Equal(isStale, await cluster.TryRead(old, bound.Token));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_request_to_the_last_follower_does_not_depose_the_leader(bool isOtherSilent)
    {
        await using var cluster = new SimulatedCluster(3) { Times = Times };
        await cluster.StartAll();
        var leader = await cluster.Converge();
        var followers = cluster.Running.Where(process => process != leader).ToList();
        if (isOtherSilent)
        {
            cluster.Isolate(followers[0].Id);
        }
        else
        {
            await cluster.Crash(followers[0].Id);
        }

        await cluster.Write();
        var (term, appends) = (leader.Log.Term, 0);
        cluster.Network.BeforeDelivery = (to, request) =>
            to == followers[1].Id && request is RaftRequest.Append && Interlocked.Increment(ref appends) % 3 == 1
                ? throw new IOException("reset")
                : Task.CompletedTask;

        for (var i = 0; i < 5; i++)
        {
            Assert.NotNull(await cluster.TryWrite(leader, TestContext.Current.CancellationToken));
        }

        Assert.Equal(term, leader.Log.Term);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_follower_catches_up_without_waiting_for_the_retries_to_a_failed_one(int voters)
    {
        // The retries would outlast the test, and the follower needs several rounds.
        await using var cluster = new SimulatedCluster(voters)
        {
            Times = Times with { ElectionTimeout = TimeSpan.FromHours(1) },
            MaxBatchBytes = 5 * SimulatedCluster.PayloadBytes,
        };
        await cluster.StartAllAndElect(1);
        var leader = await cluster.Converge();
        var followers = cluster.Running.Where(process => process != leader).ToList();
        cluster.Network.BeforeDelivery = (to, _) => to == followers[0].Id ? throw new IOException("refused") : Task.CompletedTask;
        for (var i = 0; i < 100; i++)
        {
            await cluster.Write();
        }

        cluster.Network.BeforeDelivery = (to, _) => to == followers[1].Id ? throw new IOException("refused") : Task.CompletedTask;
        Assert.Same(leader, (await cluster.Write()).Leader);
    }

    [Fact]
    public async Task Members_vote_although_the_machine_has_run_for_less_than_the_election_timeout()
    {
        // Close to the longest timeout that the library supports.
        await using var cluster = new SimulatedCluster(3) { Times = Times with { ElectionTimeout = TimeSpan.FromDays(15) } };
        await cluster.StartAllAndElect(1);
        Assert.Equal(1UL, (await cluster.Write()).Leader.Id);
    }

    [Fact]
    public async Task An_election_and_its_first_commit_do_not_wait_for_a_silent_voter()
    {
        // No request times out during the test.
        await using var cluster = new SimulatedCluster(3) { Times = Times with { ElectionTimeout = TimeSpan.FromHours(1) } };
        cluster.Isolate(3);
        await cluster.StartAllAndElect(1);
        Assert.NotEqual(3UL, (await cluster.Write()).Leader.Id);
    }
}
