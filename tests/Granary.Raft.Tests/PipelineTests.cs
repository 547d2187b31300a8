using System.Collections.Concurrent;
using Granary.Mvcc.Errors;
using Granary.Raft.Tests.Simulation;
using Granary.Replication;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

/// <summary>Replication that does not wait for the previous entry.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class PipelineTests
{
    [Fact]
    public async Task An_entry_is_sent_while_the_previous_one_is_unacknowledged()
    {
        await using var cluster = new SimulatedCluster(3) { IsPipelined = true };
        await cluster.StartAll();
        var held = new ConcurrentDictionary<ulong, int>();
        var overlapped = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Network.BeforeDelivery = async (to, request) =>
        {
            if (request is RaftRequest.Append { IsPipelined: true, Entries.Count: > 0 })
            {
                _ = held.AddOrUpdate(to, 1, static (_, count) => count + 1) > 1 && overlapped.TrySetResult();
                await overlapped.Task.WaitAsync(cluster.Times.HeartbeatInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                held.AddOrUpdate(to, 0, static (_, count) => count - 1);
            }
        };

        // A leader change, or a pause of this thread, can separate the two writes.
        for (var attempt = 0; attempt < 20 && !overlapped.Task.IsCompleted; attempt++)
        {
            await cluster.Converge();
            await Task.WhenAll(cluster.TryWrite(cluster.Leader, Cancellation), cluster.TryWrite(cluster.Leader, Cancellation));
        }

        Assert.True(overlapped.Task.IsCompleted);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task A_proposal_that_finds_the_log_closed_fails_as_at_a_leader_change()
    {
        await using var cluster = new SimulatedCluster(1);
        await cluster.StartAll();
        var leader = await cluster.Converge();
        var term = leader.Term!;
        leader.Log.Dispose();

        var payload = EntryPayload.OfGroup(9, [], [0..0]);
        var failure = await Assert.ThrowsAsync<EtcdException>(() => term.ProposePipelined([payload], Cancellation));
        Assert.Equal(EtcdError.LeaderChanged, failure.Error);
    }

    [Fact]
    public async Task The_pipeline_is_advised_for_distant_voters()
    {
        await using var cluster = new SimulatedCluster(3);
        cluster.Network.BeforeDelivery = static (_, _) => Task.Delay(12);
        await cluster.StartAll();
        await cluster.Until("the leader has an interval", () => cluster.Leader?.Term?.PipelineInterval is not null);
    }

    [Fact]
    public async Task A_slow_voter_gets_few_requests_for_the_rounds_that_it_missed()
    {
        await using var cluster = new SimulatedCluster(3)
        {
            IsPipelined = true,
            Times = new() { ElectionTimeout = TimeSpan.FromMinutes(10), HeartbeatInterval = TimeSpan.FromMilliseconds(500) },
        };
        await cluster.StartAllAndElect(1);
        var (slow, requests) = (((await cluster.Converge()).Id % 3) + 1, 0);
        var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Network.BeforeDelivery = (to, request) =>
            to == slow && request is RaftRequest.Append && Interlocked.Increment(ref requests) > 0 ? released.Task : Task.CompletedTask;
        for (var writes = 0; writes < 150; writes++)
        {
            await cluster.Write();
        }

        released.SetResult();
        await cluster.Converge();

        // Every sixteenth write waits for a round, and now for the slow voter's whole queue.
        await cluster.Crash((slow % 3) + 1);
        for (var writes = 0; writes < 16; writes++)
        {
            await cluster.Write();
        }

        Assert.InRange(requests, 2, 120);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;
}
