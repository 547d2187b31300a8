using Grpc.Core;

namespace Granary.Cluster.Tests.Raft;

/// <summary>A Raft cluster whose members are killed, stopped, paused and cut off.</summary>
public sealed class RaftFailoverTests : RaftTest
{
    [Fact]
    [OwnProcesses]
    public async Task Three_members_form_a_cluster_and_keep_writes_when_the_leader_or_all_are_killed()
    {
        var group = await Found(3);
        foreach (var server in group.Servers)
        {
            await Write(server, server.MemberName, "1");
        }

        var leader = await group.AwaitLeader(Generous, Cancellation);
        await leader.Kill(Cancellation);
        var survivor = AnyBut(group, leader);
        await Write(survivor, "after", "2");
        Assert.Equal("1", await Read(survivor, leader.MemberName));

        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        await group.StartAll(Cancellation);
        Assert.Equal("2", await Read(leader, "after"));
        await AssertEqualReplicas(group.Servers);

        Assert.All(
            await Task.WhenAll(group.Servers.Select(static server => server.Stop(Cancellation))),
            static exitCode => Assert.Equal(0, exitCode));
        var check = await Tool.Granary(Cancellation, "check", leader.DataDirectory);
        Assert.Contains("log: a Raft journal", check.Output, StringComparison.Ordinal);
        Assert.Equal(0, check.ExitCode);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_killed_leader_is_replaced_without_the_election_timeout()
    {
        // The heartbeat interval also separates the candidates, which on a busy machine could split the vote.
        var group = await Found(3, "--election-timeout=50000", "--heartbeat-interval=2000");
        var leader = await group.AwaitLeader(Generous, Cancellation);
        await leader.Kill(Cancellation);
        await Put(AnyBut(group, leader), "a", "1", deadline: TimeSpan.FromSeconds(40));
    }

    // No election can start by a timeout within this test, so each new leader has been handed its leadership.
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task Leadership_moves_on_request_and_at_a_shutdown_without_the_election_timeout()
    {
        var group = await Found(3, "--election-timeout=50000");
        var first = await group.AwaitLeader(Generous, Cancellation);
        var second = AnyBut(group, first);
        await Etcdctl(first, "move-leader", await IdOf(second));
        Assert.Same(second, await group.AwaitLeader(Generous, Cancellation));

        Assert.Equal(0, await second.Stop(Cancellation));
        await group.AwaitLeader(TimeSpan.FromSeconds(40), Cancellation);
        await Write(first, "a");
        Assert.DoesNotContain(" fail: ", group.Logs, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Linux)]
    public async Task An_isolated_leader_serves_no_stale_read_and_returns_without_exiting()
    {
        // The dashboard's grains must fail over.
        var (group, leader) = await FoundWithLingeringLeader("--enable-grain-dashboard");
        var (process, other) = (leader.ProcessId, AnyBut(group, leader));

        group.Partition(leader, group.Servers.Where(server => server != leader));
        await Write(other, "a", "new");
        await AssertServesNoStaleRead(leader);

        // The others declare its silo dead, which it learns when the partition ends.
        await Eventually.Holds(
            "its silo is declared dead",
            async () => await RaftGroup.Metric(other, "granary_raft_silos", Cancellation) == 2,
            2 * Generous,
            Cancellation);
        group.Heal();
        await Logs(leader, "restarting the server");
        Assert.Equal("new", await Read(leader, "a"));
        await Write(leader, "b");
        Assert.Equal(process, leader.ProcessId);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_leader_to_which_no_follower_can_connect_hands_over()
    {
        var group = await Found(3);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        group.PeerWireOf(leader).Set(TcpProxy.Wire.Silent);
        await Eventually.Holds(
            "another member is the leader",
            async () => await group.Leader(Cancellation) is { } next && next != leader,
            Generous,
            Cancellation);
        await Write(AnyBut(group, leader), "a");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux)]
    public async Task A_leader_that_is_paused_until_another_is_elected_has_lost_its_lease_and_continues_as_a_follower()
    {
        var (group, leader) = await FoundWithLingeringLeader("--leader-lease-reads");
        Signals.Send(leader.ProcessId, Signals.StandStill);

        // The partition keeps it from hearing of the new term when it resumes.
        group.Partition(leader, group.Servers.Where(server => server != leader));
        await Write(AnyBut(group, leader), "a", "new");
        Signals.Send(leader.ProcessId, Signals.Continue);
        await AssertServesNoStaleRead(leader);

        group.Heal();
        Assert.Equal("new", await Read(leader, "a"));
        await AssertEqualReplicas(group.Servers);
        Assert.True(leader.IsRunning);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux)]
    public async Task The_leader_lease_ends_with_the_shorter_election_timeout_of_the_followers()
    {
        var (group, leader) = await FoundWithLingeringLeader("--leader-lease-reads");
        group.Partition(leader, group.Servers.Where(server => server != leader));
        await Write(AnyBut(group, leader), "a", "new");
        await AssertServesNoStaleRead(leader);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task Founders_get_the_IDs_that_etcd_derives_from_the_same_flags()
    {
        var etcd = NewGroup(Product.Etcd, "--initial-cluster-token=blue", "--election-timeout=1000");
        await etcd.Found(3, Cancellation);
        var (cluster, members) = ((await StatusOf(etcd.Servers[0])).Header.ClusterId, await MembersOf(etcd.Servers[0]));
        await Task.WhenAll(etcd.Servers.Select(static server => server.Kill(Cancellation)));

        var granary = NewGroup();
        foreach (var (server, model) in granary.Prepare(3).Zip(etcd.Servers))
        {
            model.Flags.ToList().ForEach(server.Flags.Add);
        }

        await granary.StartAll(Cancellation);
        Assert.Equal(cluster, (await StatusOf(granary.Servers[0])).Header.ClusterId);
        Assert.Equal(members.Select(static member => (member.ID, member.Name)), (await MembersOf(granary.Servers[0])).Select(static member => (member.ID, member.Name)));
    }

    private static async Task AssertServesNoStaleRead(Server replaced)
    {
        Assert.Equal("old", (await Get(replaced, "a", isSerializable: true))!.Value.ToStringUtf8());
        var read = new KV.KVClient(replaced.Channel)
            .RangeAsync(
                new RangeRequest { Key = Utf8Text.Bytes("a") }, deadline: DateTime.UtcNow.AddSeconds(3), cancellationToken: Cancellation);
        Assert.Equal(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(() => read.ResponseAsync)).StatusCode);
    }

    // With equal timeouts, a leader that is cut off steps down before it is replaced, and would serve no stale read even without a check.
    private async Task<(RaftGroup Group, Server Leader)> FoundWithLingeringLeader(params string[] flags)
    {
        var group = NewGroup(flags);
        var leader = group.Prepare(3)[0];
        leader.Flags.Add("--election-timeout=30000");
        await group.StartAll(Cancellation);
        await MakeLeader(group, leader);
        await Write(leader, "a", "old");
        Assert.Equal("old", await Read(leader, "a"));
        Assert.Same(leader, await group.Leader(Cancellation));
        return (group, leader);
    }
}
