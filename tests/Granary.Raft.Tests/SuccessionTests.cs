using Granary.Raft.Tests.Simulation;
using Granary.Replication.Raft.Transport;

namespace Granary.Raft.Tests;

/// <summary>Early elections after a leader has exited. The election timeout is so long that the library's timers never start one.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class SuccessionTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(nameof(RaftRequest.PreVote), 6)]
    [InlineData(nameof(RaftRequest.Vote), 2)]
    public async Task The_followers_campaign_again_after_failed_attempts(string lostKind, int lostRequests)
    {
        await using var cluster = new SimulatedCluster(3)
        {
            Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10), HeartbeatInterval = TimeSpan.FromMilliseconds(20) },
        };
        await cluster.StartAll();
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
        await Task.WhenAll(cluster.Running.Select(follower => follower.Node.Replace(leader.Id, term, Stop)));

        Assert.Contains(cluster.Running, follower => follower.Log.TermAt(follower.Log.LastIndex) > term);
        await cluster.Converge();
        Assert.Empty(cluster.Checker.Violations);
    }
}
