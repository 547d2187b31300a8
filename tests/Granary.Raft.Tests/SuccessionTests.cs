using System.Collections.Concurrent;
using Granary.Raft.Tests.Simulation;
using Granary.Replication.Raft.Consensus;

namespace Granary.Raft.Tests;

/// <summary>Early elections after a leader has exited or resigned. The election timeout is too long for any other election.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class SuccessionTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(nameof(RaftRequest.PreVote), 6)]
    [InlineData(nameof(RaftRequest.Vote), 2)]
    public async Task The_followers_campaign_again_after_failed_attempts(string lostKind, int lostRequests)
    {
        await using var cluster = new SimulatedCluster(3)
        {
            Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10), HeartbeatInterval = TimeSpan.FromMilliseconds(20) },
        };
        await cluster.StartAllAndElect(1);
        var leader = await cluster.Converge();
        var term = leader.Log.Term;
        await cluster.Crash(leader.Id);
        cluster.Network.BeforeDelivery = (to, request) =>
            to != leader.Id && request.GetType().Name == lostKind && Interlocked.Decrement(ref lostRequests) >= 0
                ? throw new IOException("The connection was reset.")
                : Task.CompletedTask;

        // A heartbeat that is still in flight would renew a follower's promise. After a resignation, the follower rejects it.
        var resigned = new RaftRequest.Resigned(leader.Id, term, Successor: 0);
        await Task.WhenAll(cluster.Running.Select(follower => follower.Node.Handle(resigned)));
        await Task.WhenAll(cluster.Running.Select(follower => follower.Node.Replace(leader.Id, term, Cancellation)));

        Assert.Contains(cluster.Running, follower => follower.Log.TermAt(follower.Log.LastIndex) > term);
        await cluster.Converge();
        Assert.Empty(cluster.Checker.Violations);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_campaign_that_was_pending_at_a_resignation_does_not_overtake_the_successor(bool isOfOldLeader)
    {
        await using var cluster = new SimulatedCluster(3) { Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10) } };
        await cluster.StartAllAndElect(1);
        var leader = await cluster.Converge();
        var (term, rival) = (leader.Log.Term, isOfOldLeader ? leader : cluster.ProcessOf(2)!);
        var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Network.BeforeDelivery = (_, request) => request is RaftRequest.PreVote { From: 3 } ? released.Task : Task.CompletedTask;

        await leader.Term!.Resign(3);
        await rival.Node.CampaignInTurn(leader: 0, term, Cancellation);
        released.SetResult();

        Assert.Equal(3UL, (await cluster.Write()).Leader.Id);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_chosen_successor_asks_the_voters_that_it_could_not_reach_earlier()
    {
        await using var cluster = new SimulatedCluster(3) { Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10) } };
        var pinged = new ConcurrentDictionary<ulong, bool>();
        cluster.Network.BeforeDelivery = (to, request) =>
        {
            if (request is RaftRequest.Ping { From: 1 })
            {
                pinged[to] = true;
            }

            // Member 3 must not depose the first leader.
            var isRefused = request is { From: 1 } or RaftRequest.PreVote { From: 3 };
            return isRefused ? throw new IOException("The connection was refused.") : Task.CompletedTask;
        };
        await cluster.Start(1);
        await cluster.Until("the first founder has failed to reach both others", () => pinged.Count == 2);
        await Task.WhenAll(cluster.Start(2), cluster.Start(3));
        var leader = await cluster.Converge();
        cluster.Network.BeforeDelivery = (_, _) => Task.CompletedTask;

        await leader.Term!.Resign(1);

        Assert.Equal(1UL, (await cluster.Write()).Leader.Id);
        Assert.Empty(cluster.Checker.Violations);
    }
}
