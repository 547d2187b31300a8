using System.Globalization;
using System.Net.Sockets;

namespace Granary.Cluster.Tests.Raft;

/// <summary>etcdctl's member commands.</summary>
public sealed class RaftMemberTests : RaftTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task A_single_server_grows_into_a_cluster_as_kubeadm_does_it()
    {
        var group = await Found(1);
        var first = group.Servers[0];
        await Write(first, "a", "1");
        var (header, process) = ((await StatusOf(first)).Header, first.ProcessId);
        using var probe = new TcpClient();
        await Assert.ThrowsAsync<SocketException>(
            async () => await probe.ConnectAsync("127.0.0.1", new Uri(first.PeerAddress).Port, Cancellation));

        var second = group.PrepareJoiner();
        Assert.Contains($"{second.MemberName}={group.PeerUrlOf(second)}", await Add(group, first, second, "--learner"), StringComparison.Ordinal);
        await Logs(first, "engine Raft");
        await Write(first, "b", "2");
        var learner = (await MembersOf(first)).Single(static member => member.IsLearner).ID.ToString("x", CultureInfo.InvariantCulture);
        await AssertFails("can only promote a learner member which is in sync with leader", first, "member", "promote", learner);

        await second.StartAgain(Cancellation);
        Assert.True((await StatusOf(second)).IsLearner);

        // On a busy machine the learner can be too slow to report its progress, which kubeadm also retries.
        await Eventually.Holds(
            "the learner is promoted",
            async () => !(await Tool.Etcdctl(
                first, Cancellation, "member", "promote", learner)).Error.Contains("in sync", StringComparison.Ordinal),
            Generous,
            Cancellation);
        await Eventually.Holds(
            "it votes", async () => await RaftGroup.Metric(first, "granary_raft_voters", Cancellation) == 2, Generous, Cancellation);
        await Eventually.Holds("it knows of its promotion", async () => !(await StatusOf(second)).IsLearner, Generous, Cancellation);
        Assert.Equal(("1", "2"), (await Read(second, "a"), await Read(second, "b")));
        Assert.Equal((header.ClusterId, header.MemberId, process), ((await StatusOf(second)).Header.ClusterId, (await StatusOf(first)).Header.MemberId, first.ProcessId));

        // Its flags are still those of a single server.
        await first.Kill(Cancellation);
        await first.StartAgain(Cancellation);
        await AssertEqualReplicas(first, second);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task A_removed_leader_exits_and_stays_out_until_it_is_added_again()
    {
        var group = await Found(3);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var other = AnyBut(group, leader);
        await Write(leader, "a", "1");
        await Etcdctl(leader, "member", "remove", await IdOf(leader));
        Assert.Equal(CannotWrite, await leader.Ended("its removal", Cancellation));
        Assert.Equal(2, (await MembersOf(other)).Count);

        await AssertRefused(leader, "permanently removed", $"etcdctl member add {leader.MemberName} --peer-urls={group.PeerUrlOf(leader)}");
        Directory.Delete(leader.DataDirectory, recursive: true);
        await AssertRefused(leader, "permanently removed");
        await group.Readmit(leader, Cancellation);
        Assert.Equal("1", await Read(leader, "a"));

        // Down to one, each time without the leader.
        for (var left = 2; left > 0; left--)
        {
            leader = await group.AwaitLeader(Generous, Cancellation);
            other = group.Servers.First(server => server != leader && server.IsRunning);
            await Etcdctl(other, "member", "remove", await IdOf(leader));
            await leader.Ended("its removal", Cancellation);
            Assert.Equal(left, (await MembersOf(other)).Count);
        }

        await Write(other, "b");
        await AssertFails("not enough started members", other, "member", "remove", await IdOf(other));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_voter_that_lost_its_data_directory_is_refused_even_if_no_member_ran_at_its_start()
    {
        var group = await Found(3);
        var (victim, id) = (group.Servers[0], await IdOf(group.Servers[0]));
        await Write(victim, "a", "1");
        await victim.Kill(Cancellation);
        Directory.Delete(victim.DataDirectory, recursive: true);
        await AssertRefused(victim, "has already been bootstrapped", $"etcdctl member remove {id}", "--initial-cluster-state=existing");

        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        var refusal = AssertRefused(victim, "has already been bootstrapped");
        await Eventually.Holds(
            "it has founded again",
            () => Task.FromResult(Directory.Exists(Path.Combine(victim.DataDirectory, "raft"))),
            Generous,
            Cancellation);
        await Task.WhenAll(group.Servers.Skip(1).Select(static server => server.StartAgain(Cancellation)));
        await refusal;

        await group.Readmit(victim, Cancellation);
        Assert.Equal("1", await Read(victim, "a"));
        Assert.NotEqual(id, await IdOf(victim));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_process_that_was_not_added_cannot_join()
    {
        var group = await Found(1, "--engine=raft");
        var stranger = group.PrepareJoiner();
        await AssertRefused(stranger, "has no member with the peer URLs", "etcdctl member add");
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Needs(Need.Etcd)]
    public async Task Changes_that_endanger_the_quorum_get_the_errors_of_etcd(Product product)
    {
        var group = NewGroup(product);
        await group.Found(3, Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var down = AnyBut(group, leader);
        var (downId, upId) = (await IdOf(down), await IdOf(AnyBut(group, leader, down)));
        await AssertFails("member not found", leader, "member", "update", "1234", "--peer-urls=http://127.0.0.1:1");
        await AssertFails("Peer URLs already exists", leader, "member", "update", downId, $"--peer-urls={group.PeerUrlOf(leader)}");
        await AssertFails("can only promote a learner member", leader, "member", "promote", downId);

        await down.Kill(Cancellation);
        await Eventually.Holds(
            "the leader has noticed",
            async () =>
                product == Product.Etcd
                    ? leader.Log.Contains("peer became inactive", StringComparison.Ordinal)
                    : await RaftGroup.Metric(leader, "granary_raft_active_voters", Cancellation) == 2,
            Generous,
            Cancellation);
        await AssertFails("unhealthy cluster", leader, "member", "add", "fourth", "--peer-urls=http://127.0.0.1:1");
        await AssertFails("unhealthy cluster", leader, "member", "remove", upId);
        await Etcdctl(leader, "member", "remove", downId);
        Assert.Equal(2, (await MembersOf(leader)).Count);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_member_moves_to_another_peer_URL_after_an_update()
    {
        var group = await Found(3, "--strict-reconfig-check=false");
        var (mover, other) = (group.Servers[0], group.Servers[1]);
        var (id, url) = (await IdOf(mover), $"http://127.0.0.1:{LoopbackPorts.Take()}");
        await mover.Stop(Cancellation);
        await Write(other, "a", "1");

        // Without the strict check, a member can be added while another is down. It does not count toward the quorum before it starts.
        await Etcdctl(other, "member", "add", "absent", "--peer-urls=http://127.0.0.1:1");
        await Etcdctl(other, "member", "update", id, $"--peer-urls={url}");
        mover.Flags.Add($"--listen-peer-urls={url}");
        mover.Flags.Add($"--initial-advertise-peer-urls={url}");
        await mover.StartAgain(Cancellation);
        await other.Kill(Cancellation);
        await Write(mover, "b");
        Assert.Equal("1", await Read(mover, "a"));
    }

    private static Task<string> Add(RaftGroup group, Server server, Server added, params string[] flags) =>
        Etcdctl(server, ["member", "add", added.MemberName, $"--peer-urls={group.PeerUrlOf(added)}", .. flags]);

    private static async Task AssertFails(string error, Server server, params string[] arguments)
    {
        var run = await Tool.Etcdctl(server, Cancellation, arguments);
        Assert.NotEqual(0, run.ExitCode);
        Assert.Contains(error, run.Error, StringComparison.Ordinal);
    }
}
