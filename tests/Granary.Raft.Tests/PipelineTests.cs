using System.Collections.Concurrent;
using Granary.Raft.Tests.Simulation;
using Granary.Replication.Raft.Transport;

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
            if (request is RaftRequest.Append { IsPipelined: true })
            {
                _ = held.AddOrUpdate(to, 1, static (_, count) => count + 1) > 1 && overlapped.TrySetResult();
                await Task.WhenAny(overlapped.Task, Task.Delay(cluster.Times.HeartbeatInterval));
                held.AddOrUpdate(to, 0, static (_, count) => count - 1);
            }
        };

        // A leader change, or a pause of this thread, can separate the two writes.
        for (var attempt = 0; attempt < 20 && !overlapped.Task.IsCompleted; attempt++)
        {
            await cluster.Converge();
            await Task.WhenAll(cluster.TryWrite(cluster.Leader, Stop), cluster.TryWrite(cluster.Leader, Stop));
        }

        Assert.True(overlapped.Task.IsCompleted);
        Assert.Empty(cluster.Checker.Violations);
    }

    [Fact]
    public async Task The_pipeline_is_advised_for_distant_voters()
    {
        await using var cluster = new SimulatedCluster(3);
        cluster.Network.BeforeDelivery = static (_, _) => Task.Delay(12);
        await cluster.StartAll();
        await cluster.Until("the leader has an interval", () => cluster.Leader?.Term?.PipelineInterval is not null);
    }

    private static CancellationToken Stop => TestContext.Current.CancellationToken;
}
