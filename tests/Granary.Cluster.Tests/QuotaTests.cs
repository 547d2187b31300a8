using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>Neither the garbage nor the settings of one member raise the alarm that stops the cluster.</summary>
public sealed class QuotaTests : GroupTest
{
    private const long QuotaBytes = 20 << 20;

    private static string Quota => $"--quota-backend-bytes={QuotaBytes}";

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_largest_quota_of_the_voters_applies_even_at_a_leader_with_a_smaller_one(ClusterEngine engine)
    {
        var group = await StartThree(engine, Quota);
        var small = AnyBut(group, await group.AwaitLeader(Generous, Cancellation));
        await WriteMebibytes(small, "before", 4);
        await small.Stop(Cancellation);
        small.Flags[small.Flags.IndexOf(Quota)] = "--quota-backend-bytes=2MiB";
        await small.StartAgain(Cancellation);

        await WriteMebibytes(small, "follower", 1);
        await MakeLeader(group, small);
        await WriteMebibytes(small, "leader", 1);

        Assert.Equal(QuotaBytes, (await StatusOf(small)).DbSizeQuota);
        var rejected = await Assert.ThrowsAsync<RpcException>(() => WriteMebibytes(small, "beyond", 20));
        Assert.Equal(StatusCode.ResourceExhausted, rejected.StatusCode);
        Assert.InRange((await StatusOf(small)).DbSizeInUse, QuotaBytes - (2 << 20), QuotaBytes + (2 << 20));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_member_that_has_not_learned_the_quota_of_a_voter_that_is_down_raises_no_alarm()
    {
        var group = await StartThree(ClusterEngine.Raft, "--quota-backend-bytes=2MiB");
        var (large, restarted, informed) = (group.Servers[0], group.Servers[1], group.Servers[2]);
        await large.Stop(Cancellation);
        large.Flags[large.Flags.IndexOf("--quota-backend-bytes=2MiB")] = Quota;
        await large.StartAgain(Cancellation);
        await Eventually.Holds(
            "it knows the quota", async () => (await StatusOf(informed)).DbSizeQuota == QuotaBytes, Generous, Cancellation);
        await WriteMebibytes(informed, "key", 4);

        await restarted.Stop(Cancellation);
        await large.Stop(Cancellation);
        await restarted.StartAgain(Cancellation);
        await Eventually.Holds(
            "it rejects a put",
            async () => await Record.ExceptionAsync(() => Write(restarted, "rejected")) is not null,
            Generous,
            Cancellation);

        await Write(informed, "accepted");
        Assert.Empty(await Etcdctl(informed, "alarm", "list"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_founder_with_a_small_quota_raises_no_alarm_before_the_other_voters_have_started()
    {
        var group = Own(new RaftGroup(Product.Granary, "--election-timeout=3000", Quota));
        var founders = group.Prepare(3);
        var (small, witness, late) = (founders[0], founders[1], founders[2]);
        small.Flags[small.Flags.IndexOf(Quota)] = "--quota-backend-bytes=2MiB";
        witness.Flags.Add("--witness");
        await Task.WhenAll(small.StartAgain(Cancellation), witness.StartAgain(Cancellation));

        var rejected = await Assert.ThrowsAsync<RpcException>(() => WriteMebibytes(small, "early", 20));
        Assert.Equal(StatusCode.ResourceExhausted, rejected.StatusCode);
        await late.StartAgain(Cancellation);

        await WriteMebibytes(small, "later", 1);
    }

    [Theory]
    [InlineData("2MiB")]
    [InlineData("-1")]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_read_replica_enforces_the_quota_of_the_voters_instead_of_its_own(string own)
    {
        var group = Own(new RaftGroup(Product.Granary, "--engine=raft", "--election-timeout=3000", Quota));
        await group.Found(1, Cancellation);
        await WriteMebibytes(group.Servers[0], "before", 4);
        var replica = group.PrepareReadReplica();
        replica.Flags[replica.Flags.IndexOf(Quota)] = $"--quota-backend-bytes={own}";
        await replica.StartAgain(Cancellation);

        await WriteMebibytes(replica, "after", 1);
        await Eventually.Holds(
            "it knows the quota", async () => (await StatusOf(replica)).DbSizeQuota == QuotaBytes, Generous, Cancellation);
        var rejected = await Assert.ThrowsAsync<RpcException>(() => WriteMebibytes(replica, "beyond", 20));
        Assert.Equal(StatusCode.ResourceExhausted, rejected.StatusCode);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd, Need.Linux)]
    public async Task A_follower_that_lags_behind_a_compaction_raises_no_alarm()
    {
        var group = await StartThree(ClusterEngine.Raft, hasWires: true, Quota);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        await WriteMebibytes(leader, "key", 19);
        await Read(follower, "caught up");

        group.Partition(follower, group.Servers.Except([follower]));
        await Etcdctl(leader, "del", "--prefix", "key");
        await Etcdctl(leader, "compaction", $"{await Write(leader, "compacted")}");
        var writing = WriteMebibytes(follower, "after", 1);
        await Eventually.Holds("the put has arrived", HasPutArrived, Generous, Cancellation);
        group.Heal();

        await writing;
        Assert.Empty(await Etcdctl(leader, "alarm", "list"));

        async Task<bool> HasPutArrived()
        {
            const string Started = """grpc_server_started_total{grpc_method="Put",""";
            var metrics = (await PlainHttp.Get($"{follower.Address}/metrics", Cancellation)).Split('\n');
            return metrics.Any(static line => line.StartsWith(Started, StringComparison.Ordinal) && line.Split(' ')[1] != "0");
        }
    }

    [Theory]
    [InlineData(ClusterEngine.Raft, "--raft-log-bytes=200000", "Loaded the snapshot")]
    [InlineData(ClusterEngine.Postgres, "--postgres-snapshot-bytes=200000", "Loaded the base snapshot")]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_member_that_loads_a_snapshot_at_its_start_keeps_one_copy(ClusterEngine engine, string shortLog, string loaded)
    {
        const int Mebibytes = 12;
        var group = await StartThree(engine, Quota, shortLog);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var member = AnyBut(group, leader);
        await WriteMebibytes(leader, "key", Mebibytes);
        await Eventually.Holds("it has loaded a snapshot", MissWrites, Extended, Cancellation);

        await Write(member, "through the member");
        Assert.Empty(await Etcdctl(leader, "alarm", "list"));
        await Eventually.Holds(
            "it reports one copy", async () => (await StatusOf(member)).DbSizeInUse < (Mebibytes + 1) << 20, Generous, Cancellation);

        // Whether the log has been truncated by the restart depends on background work.
        async Task<bool> MissWrites()
        {
            await Read(member, "caught up");
            await member.Stop(Cancellation);
            var logged = member.Log.Split(loaded).Length;
            for (var round = 0; round < 12; round++)
            {
                await WriteMebibytes(leader, "key", 4);
                await Etcdctl(leader, "compaction", $"{await Write(leader, "compacted")}");
            }

            await member.StartAgain(Cancellation);
            return member.Log.Split(loaded).Length > logged;
        }
    }
}
