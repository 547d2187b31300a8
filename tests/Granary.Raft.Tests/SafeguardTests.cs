using Granary.Raft.Tests.Simulation;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

/// <summary>Each safeguard has a scenario. The checker finds nothing while the safeguard is in force, and finds a violation without it.</summary>
[Collection(nameof(SimulatedCluster))]
public sealed class SafeguardTests
{
    private static readonly Dictionary<Safeguards, (int Voters, string Property, Func<SimulatedCluster, Task> Run)> Scenarios = new()
    {
        [Safeguards.FollowerFlush] = (3, Checker.Durability, WriteWhileTheFollowersCannotFlush),
        [Safeguards.CutOnlyAtConflict] = (3, Checker.Durability, DeliverAnOldRequestAgain),
        [Safeguards.LeaderFlush] = (3, Checker.Durability, WriteWhileTheLeaderCannotFlush),
        [Safeguards.ProposalTerm] = (3, Checker.LogMatching, ProposeInATermThatIsOver),
        [Safeguards.LeaderLease] = (3, Checker.StaleRead, ReadAtALeaderThatHasBeenReplaced),
        [Safeguards.PartialAcknowledgement] = (5, Checker.Durability, CommitWhileAFollowerInstallsASnapshot),
    };

    public static TheoryData<string, bool> Cases() => [.. Scenarios.Keys.SelectMany(static safeguard => new[] { ($"{safeguard}", true), ($"{safeguard}", false) })];

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task The_checker_finds_a_violation_only_without_the_safeguard(string name, bool isInForce)
    {
        var safeguard = Enum.Parse<Safeguards>(name);
        var (voters, property, run) = Scenarios[safeguard];

        // A spontaneous election on a busy machine can spoil a scenario, so it gets several attempts to show the violation.
        for (var attempt = 0; attempt < (isInForce ? 2 : 30); attempt++)
        {
            await using var cluster = new SimulatedCluster(voters) { Safeguards = isInForce ? Safeguards.All : Safeguards.All & ~safeguard };
            await cluster.StartAll();
            await run(cluster);
            if (isInForce)
            {
                Assert.Empty(cluster.Checker.Violations);
            }
            else if (cluster.Checker.Violations.Any(violation => violation.StartsWith(property, StringComparison.Ordinal)))
            {
                return;
            }
        }

        Assert.True(isInForce, $"The checker found no violation of {property}.");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_that_has_just_started_keeps_the_promise_that_it_may_have_forgotten(bool isInForce)
    {
        await using var cluster = new SimulatedCluster(3)
        {
            Safeguards = isInForce ? Safeguards.All : Safeguards.All & ~Safeguards.StartPromise,
            Times = new() { ElectionTimeout = TimeSpan.FromSeconds(50) },
        };
        await cluster.Start(1);
        Assert.True((await cluster.Network.Deliver(1, new RaftRequest.Append(From: 3, Term: 2, PreviousIndex: 1, PreviousTerm: 1, [], CommitIndex: 1))).IsAccepted);
        await cluster.Crash(1);
        await cluster.Start(1);
        Assert.Equal(!isInForce, (await cluster.Network.Deliver(1, new RaftRequest.Vote(From: 2, Term: 3, LastIndex: 1, LastTerm: 1))).IsAccepted);
    }

    // A write must not succeed here, so the wait is bounded. Its length only decides how likely a missing safeguard is to show.
    private static async Task TryWriteBriefly(SimulatedCluster cluster, MemberProcess leader)
    {
        using var bound = new CancellationTokenSource(3 * cluster.Times.ElectionTimeout);
        await cluster.TryWrite(leader, bound.Token);
    }

    private static List<ulong> FollowersOf(SimulatedCluster cluster, MemberProcess leader) => [.. cluster.Members.Select(static member => member.Id).Where(id => id != leader.Id)];

    private static async Task WriteWhileTheFollowersCannotFlush(SimulatedCluster cluster)
    {
        var leader = await cluster.Converge();
        FollowersOf(cluster, leader).ForEach(id => cluster[id].Disk.IsStalled = true);
        await TryWriteBriefly(cluster, leader);
    }

    private static async Task WriteWhileTheLeaderCannotFlush(SimulatedCluster cluster)
    {
        var leader = await cluster.Converge();
        await cluster.Crash(FollowersOf(cluster, leader)[0]);
        cluster[leader.Id].Disk.IsStalled = true;
        await TryWriteBriefly(cluster, leader);
    }

    // The test is the leader here, so that the follower learns of no commit between the two deliveries.
    private static async Task DeliverAnOldRequestAgain(SimulatedCluster cluster)
    {
        await Task.WhenAll(cluster.Crash(1), cluster.Crash(2));
        RaftEntry[] entries = [new(1000, EntryKind.Data, "a"u8.ToArray()), new(1000, EntryKind.Data, "b"u8.ToArray())];
        var log = cluster.ProcessOf(3)!.Log;
        var (last, lastTerm) = (log.LastIndex, log.TermAt(log.LastIndex)!.Value);
        Assert.True((await cluster.Network.Deliver(3, new RaftRequest.Append(1, 1000, last, lastTerm, entries, CommitIndex: 1))).IsAccepted);
        cluster.Checker.Applied(1, 1000, last + 2, entries[1]);
        Assert.True((await cluster.Network.Deliver(3, new RaftRequest.Append(1, 1000, last, lastTerm, entries[..1], CommitIndex: 1))).IsAccepted);
    }

    // The library checks its leadership and appends without a lock, so this append can be delayed past a change of leader.
    private static async Task ProposeInATermThatIsOver(SimulatedCluster cluster)
    {
        var (deposed, index) = await cluster.Write();
        var term = deposed.Log.TermAt(index)!.Value;
        cluster.Isolate(deposed.Id);
        await cluster.Until("another member is the leader", () => cluster.Leader?.Term?.Number > term);
        cluster.Network.Heal();
        await cluster.Until("the deposed leader follows", () => deposed.Log.TermAt(deposed.Log.CommitIndex) > term);
        deposed.Log.TryPropose(new RaftEntry(term, EntryKind.Data, "late"u8.ToArray()));
        await deposed.Log.Flush();
    }

    // A leader that waits for its disk sends no heartbeats and receives nothing, like a process that is paused.
    private static async Task ReadAtALeaderThatHasBeenReplaced(SimulatedCluster cluster)
    {
        var replaced = await cluster.Converge();
        cluster.Network.BeforeDelivery = (to, _) => to == replaced.Id ? throw new IOException("paused") : Task.CompletedTask;
        cluster[replaced.Id].Disk.IsStalled = true;
        await TryWriteBriefly(cluster, replaced);
        await cluster.Until("another leader acknowledges a write", async () => cluster.Leader is { } leader && leader != replaced && await cluster.TryWrite(leader) is not null);
        using var bound = new CancellationTokenSource(cluster.Times.ElectionTimeout);
        await cluster.TryRead(replaced, bound.Token);
    }

    // In one round, the leader and one follower have the new entry, a second follower acknowledges a snapshot, and the other two are slow.
    private static async Task CommitWhileAFollowerInstallsASnapshot(SimulatedCluster cluster)
    {
        var leader = await cluster.Converge();
        var followers = FollowersOf(cluster, leader);
        var (lagging, slow) = (followers[0], followers[2..]);
        var victim = RaftIndex.MaxValue;
        var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Network.BeforeDelivery = (to, request) =>
            to == lagging && leader.Log.LastIndex < victim && request is not RaftRequest.Ping ? throw new IOException("down")
            : (to == lagging || slow.Contains(to)) && request is RaftRequest.Append append && append.PreviousIndex + append.Entries.Count >= victim ? released.Task
            : Task.CompletedTask;

        await cluster.Write();
        var (_, index) = await cluster.Write();
        await cluster.Until("the leader has applied the write", () => leader.Applied >= index);
        await leader.Checkpoint();
        await cluster.Until("the lagging follower has the state", () => cluster.ProcessOf(lagging)!.HasOrFetches(leader.Log.Base, leader.Id));

        // An earlier round that still retries would reach the follower before the round of the new entry does.
        await cluster.Until("the leader has stopped retrying", () => leader.Term?.IsActive(lagging) is not true);
        victim = leader.Log.LastIndex + 1;
        await TryWriteBriefly(cluster, leader);
        released.SetResult();
    }
}
