using System.Diagnostics;
using static Granary.TestSupport.SlowFlushes;

namespace Granary.Cluster.Tests;

/// <summary>Leadership moves without the election timeout when the leader has exited or its disk is too slow, and not otherwise.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class HandOverTests : GroupTest
{
    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_killed_leader_is_replaced_before_the_election_timeout(ClusterEngine engine)
    {
        var group = await StartThree(engine, "--election-timeout=50000");
        await AwaitCurrentVersion(group);
        await AssertEqualReplicas(group.Servers);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        await leader.Kill(Cancellation);
        Assert.Equal(3, await Put(AnyBut(group, leader), "k", "", deadline: TimeSpan.FromSeconds(40)));
    }

    [Fact]
    [Needs(Need.Postgres)]
    public async Task A_killed_leader_that_reads_by_its_lease_is_replaced_only_after_the_lease_on_PostgreSQL()
    {
        var group = await StartThree(ClusterEngine.Postgres, "--election-timeout=8000", "--leader-lease-reads");
        await AssertEqualReplicas(group.Servers);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var start = Stopwatch.GetTimestamp();
        await leader.Kill(Cancellation);
        await Write(AnyBut(group, leader), "k");

        // On a busy machine, the last heartbeat may precede the kill by seconds.
        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.FromSeconds(4), TimeSpan.MaxValue);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Needs(Need.Strace)]
    public async Task A_leader_whose_store_is_stalled_hands_over_and_follows_when_it_recovers(ClusterEngine engine)
    {
        var group = await StartThree(engine, $"--store-memory-bytes={12 << 20}");
        await AwaitCurrentVersion(group);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        await using (await SlowFlushes.Begin(leader, TimeSpan.FromMinutes(10), Cancellation, thread: "rocksdb:"))
        {
            // RocksDB stops writes once its memtables are full.
            for (var i = 0; i < 60; i++)
            {
                Assert.Equal(i + 2, await Put(follower, $"k{i}", new string('v', 1 << 20)));
            }

            await Logs(leader, "so this leader has resigned");
            Assert.NotSame(leader, await group.AwaitLeader(Generous, Cancellation));
        }

        await AssertEqualReplicas(group.Servers);
    }

    [Fact]
    [Needs(Need.Strace)]
    public async Task A_leader_hands_over_for_a_persistently_slow_disk_but_not_for_one_slow_flush()
    {
        var group = await StartThree(ClusterEngine.Raft, "--election-timeout=4000");
        await AwaitCurrentVersion(group);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        var term = (await StatusOf(leader)).RaftTerm;
        await using (await SlowFlushes.Begin(leader, TimeSpan.FromSeconds(2), Cancellation, JournalThread, isOnce: true))
        {
            await Put(follower, "k", "");
        }

        Assert.Equal(term, (await StatusOf(follower)).RaftTerm);
        await using var slow = await SlowFlushes.Begin(leader, TimeSpan.FromMilliseconds(400), Cancellation, JournalThread);
        await Eventually.Holds(
            "another member is the leader",
            async () => await Put(follower, "k", "") > 0 && await group.Leader(Cancellation) is { } next && next != leader,
            Generous,
            Cancellation);
        await Logs(leader, "The disk is too slow for a leader");
    }

    [Fact]
    [Needs(Need.Strace)]
    public async Task A_leader_stays_if_a_majority_has_slow_disks()
    {
        var group = await StartThree(ClusterEngine.Raft);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var (term, delay) = ((await StatusOf(leader)).RaftTerm, TimeSpan.FromMilliseconds(200));
        await using var other = await SlowFlushes.Begin(AnyBut(group, leader), delay, Cancellation, JournalThread);
        await using var own = await SlowFlushes.Begin(leader, delay, Cancellation, JournalThread);
        for (var i = 0; i < 35; i++)
        {
            await Put(leader, "k", "");
        }

        Assert.Equal(term, (await StatusOf(leader)).RaftTerm);
    }
}
